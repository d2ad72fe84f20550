package compare

import (
	"math"
)

const (
	window = 3  // samples in which a difference must last
	period = 30 // samples after which an allowance shrinks to what was needed
)

// Gap is how the standby differs from the active director, beyond the allowances.
type Gap struct {
	Lacks, Surplus bool
	Deficit        Numbers // with the allowed part
	Lasting        bool    // there were enough samples to tell that from chance

	Tunnel  string // a tunnelled real server with connections that the standby doesn't have; it would drop their packets
	Unbound bool   // the standby has just got a real server whose connections came before it
}

// History has the last samples of two directors. The zero value has none.
type History struct {
	samples []sample
	absent  map[string]bool // real servers with connections that the standby doesn't have

	lacks, surplus allowance
	alarming       Numbers // the deficit of the last sample in which one had lasted
}

// sample has the numbers of each real server that both directors have, and under "" their sum.
type sample map[string]struct{ theirs, own Numbers }

// Add takes the next sample.
func (h *History) Add(theirs, own []Count) (g Gap) {
	ours := map[string]Numbers{}
	for _, c := range own {
		ours[c.Real] = c.Numbers
	}
	s, absent := sample{}, map[string]bool{}
	for _, c := range theirs {
		n, present := ours[c.Real]
		switch {
		case present:
			g.Unbound = g.Unbound || h.absent[c.Real]
			s.add(c.Real, c.Numbers, n)
			s.add("", c.Numbers, n)
		case c.Numbers != Numbers{}:
			absent[c.Real] = true
			if c.Tunnel {
				g.Tunnel = max(g.Tunnel, c.Real)
			}
		}
	}
	h.absent = absent
	h.samples = append(h.samples[max(len(h.samples)-window+1, 0):], s)
	g.Lasting = len(h.samples) == window

	lacks, surplus := h.differences()
	surplus[Templates] = 0 // each table starts their time again, so it would cause the next one
	blur := blurOf(Entries(theirs), s[""].theirs)
	g.Deficit = lacks
	g.Lacks = h.lacks.exceeded(lacks, blur, g.Lasting)
	g.Surplus = h.surplus.exceeded(surplus, blur, g.Lasting)
	if g.Lacks && g.Lasting {
		h.alarming = h.lastDeficit()
	}
	return g
}

func (s sample) add(name string, theirs, own Numbers) {
	sum := s[name]
	for kind := range kinds {
		sum.theirs[kind] += theirs[kind]
		sum.own[kind] += own[kind]
	}
	s[name] = sum
}

// blurOf returns the differences that are ignored in a large table, because only its list could explain them.
func blurOf(entries int, counted Numbers) (blur Numbers) {
	if entries < LargeTable {
		return blur
	}
	for kind := range blur {
		blur[kind] = min(entries/100, counted[kind]/4)
	}
	return blur
}

// differences returns how far the counts were apart in all samples. The sum shows a loss that is spread over many real
// servers, and the real servers show one that a surplus elsewhere hides.
func (h *History) differences() (lacks, surplus Numbers) {
	for kind := range kinds {
		theirs, own := h.spans("", kind)
		busy := min(theirs.width()+own.width(), 1) // one connection may be on its way in each sample
		for name := range h.samples[len(h.samples)-1] {
			if name != "" {
				theirs, own := h.spans(name, kind)
				lacks[kind] += max(theirs.above(own)-busy, 0)
				surplus[kind] += max(own.above(theirs)-busy, 0)
			}
		}
		lacks[kind] = max(lacks[kind], theirs.above(own))
		surplus[kind] = max(surplus[kind], own.above(theirs))
	}
	return lacks, surplus
}

// span is the lowest and the highest count of the samples.
type span struct{ low, high int }

func (s span) width() int { return s.high - s.low }

// above returns how far s is above other, less what both have varied.
func (s span) above(other span) int { return s.low - other.high - s.width() - other.width() }

func (h *History) spans(name string, kind int) (theirs, own span) {
	theirs, own = span{low: math.MaxInt}, span{low: math.MaxInt}
	for _, s := range h.samples {
		t, o := s[name].theirs[kind], s[name].own[kind]
		theirs = span{min(theirs.low, t), max(theirs.high, t)}
		own = span{min(own.low, o), max(own.high, o)}
	}
	return theirs, own
}

// AfterTable forgets the samples. unreported counts the entries of the table whose like the kernel won't report: those
// in their handshake or in their last seconds.
func (h *History) AfterTable(unreported Numbers) {
	h.samples, h.lacks, h.surplus = nil, allowance{}, allowance{}
	for kind, n := range unreported {
		h.lacks.limit[kind] = 2 * n // their number varies
	}
}

// WasLoss reports, after the first sample, whether a table has brought connections that should have been reported. deficit
// is the one that has caused it. One that remains is no such loss, because the kernel doesn't count all copies. Nor is one of
// templates, whose time the kernels keep in different ways.
func (h *History) WasLoss(deficit Numbers) bool {
	for _, kind := range []int{Open, Flows} {
		if deficit[kind] > h.lacks.limit[kind] && 2*h.lastDeficit()[kind] < h.alarming[kind] {
			return true
		}
	}
	return false
}

func (h *History) lastDeficit() (n Numbers) {
	sum := h.samples[len(h.samples)-1][""]
	for kind := range n {
		n[kind] = sum.theirs[kind] - sum.own[kind]
	}
	return n
}

// Accept says that the entries were compared one by one, so what remains of the present differences is harmless.
func (h *History) Accept() {
	h.samples = nil
	h.lacks.accept()
	h.surplus.accept()
}

// allowance is a difference that is known to be harmless.
type allowance struct {
	limit    Numbers
	accepted Numbers // is added to limit, as far as it lasts
	last     Numbers // the difference in the last sample

	highest Numbers // in this period
	age     int
}

func (a *allowance) accept() { a.accepted = a.last }

func (a *allowance) exceeded(difference, blur Numbers, lasting bool) bool {
	a.last = difference
	var allowed Numbers
	for kind, n := range difference {
		allowed[kind] = max(a.limit[kind]+a.accepted[kind], blur[kind])
		if lasting {
			a.limit[kind] += min(a.accepted[kind], n)
			a.accepted[kind] = 0
			a.highest[kind] = max(a.highest[kind], n)
		}
	}
	if a.age++; a.age%period == 0 {
		for kind, n := range a.highest {
			a.limit[kind] = min(a.limit[kind], 2*n)
		}
		a.highest = Numbers{}
	}
	return difference.exceeds(allowed)
}
