package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/icmp"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// witness is a machine whose answer shows that this director is not the one
// that was cut off.
type witness struct {
	addr netip.Addr
	link vip.Link   // on which it is asked by ARP or neighbor solicitation; zero: asked by ICMP echo
	from netip.Addr // an address of this host on the link
	via  device     // to which the socket for ICMP is bound; zero: none
}

// device is a VRF, or the link of a link-local address.
type device struct {
	name  string
	index int // another index needs a new socket
}

const (
	witnessEvery = time.Second            // the usual time between two rounds of requests
	witnessRetry = 250 * time.Millisecond // a request or its answer can get lost, so it is repeated
	witnessEarly = 100 * time.Millisecond // a round may begin this much earlier, if the loop is awake for an advert
)

// findWitnesses returns the configured witnesses, or else the gateways on the
// interfaces with VIPs.
func findWitnesses(f vip.KernelState, o Options, wants map[string][]vip.Want) []witness {
	var out []witness
	add := func(w witness) {
		same := func(x witness) bool { return x.addr == w.addr && x.link.Index == w.link.Index }
		if len(out) < core.MaxWitnesses && !slices.ContainsFunc(out, same) {
			out = append(out, w)
		}
	}
	var faces []string
	for _, g := range o.Groups {
		for _, w := range wants[g.Name] {
			faces = append(faces, w.Interface)
		}
	}
	faces = slices.Compact(faces)
	for _, a := range o.Witnesses {
		vrf := f.Interfaces().Toward(a.Unmap(), o.Gossip.Listen.Addr(), slices.Concat(faces, o.Gossip.Interfaces))
		add(onLink(f, a.Unmap(), vrf.Name))
	}
	if len(o.Witnesses) > 0 {
		return out
	}
	for _, d := range f.Defaults {
		if link, ok := f.Link(d.Interface); ok && d.Gateway.IsValid() && link.Ethernet && slices.Contains(faces, d.Interface) {
			add(witness{addr: d.Gateway, link: link, from: source(f, link, d.Gateway)})
		}
	}
	return out
}

// onLink returns how to ask a witness in a VRF: on the link with its subnet or
// of its zone, or by ICMP echo.
func onLink(f vip.KernelState, a netip.Addr, vrf string) witness {
	if link, ok := f.Link(a.Zone()); ok && link.Ethernet {
		a = a.WithZone("")
		return witness{addr: a, link: link, from: source(f, link, a)}
	}
	for _, h := range f.Held {
		if h.Managed || h.Loopback || !h.Addr.Contains(a) || h.Addr.Addr() == a || h.Addr.IsSingleIP() {
			continue
		}
		if link, ok := f.Link(h.Interface); ok && link.Ethernet && link.VRF.Name == vrf {
			return witness{addr: a, link: link, from: source(f, link, a)}
		}
	}
	name := cmp.Or(a.Zone(), vrf)
	link, _ := f.Link(name)
	return witness{addr: a, via: device{name, link.Index}}
}

// source returns the host's own address on a link, for requests to a neighbor.
// A request without a source address would look like a probe for an address
// that this host wants to use.
func source(f vip.KernelState, link vip.Link, to netip.Addr) (from netip.Addr) {
	for _, h := range f.Held {
		a := h.Addr.Addr()
		if h.Managed || h.Interface != link.Name || a.Is4() != to.Is4() {
			continue
		}
		if !from.IsValid() || h.Addr.Contains(to) || a.IsLinkLocalUnicast() && a.Is6() {
			from = a
		}
	}
	return from
}

// witnesses is the state of the rounds of requests to the witnesses.
type witnesses struct {
	*env
	query    queryFunc
	list     []witness
	echoes   *icmpProber
	every    time.Duration // between two rounds; less than witnessEvery: the core gets each answer at once
	at       time.Duration // when the next request is due
	begun    time.Duration
	answered map[witness]bool // the witnesses that have answered in this round; nil: it is over
	allAt    time.Duration    // until then, the witnesses are asked one at a time
	turn     int              // selects that one
	wait     witnessWait
	pings    pingHistory
	repeatAt time.Duration // see repeatPings
}

func (w *witnesses) set(list []witness) {
	if slices.Equal(w.list, list) {
		return
	}
	w.list, w.at, w.answered = list, 0, nil
	w.allAt = 0
	w.wait = witnessWait{}
	w.pings = pingHistory{}
	var far []witness
	for _, o := range list {
		if !o.link.Ethernet {
			far = append(far, o)
			w.pings[o] = &pingAnswers{last: w.now()}
		}
	}
	w.echoes.set(far)
}

// pace sets the time between two rounds; 0 means witnessEvery.
func (w *witnesses) pace(every, now time.Duration) {
	if every > 0 {
		w.at = now
	}
	if every > 0 && every < w.every {
		w.allAt = now
	}
	w.every = cmp.Or(every, witnessEvery)
}

// toAsk returns the witnesses without an answer: all of them once a second, otherwise one after the other.
func (w *witnesses) toAsk(now time.Duration) []witness {
	silent := slices.DeleteFunc(slices.Clone(w.list), func(o witness) bool { return w.answered[o] })
	if now >= w.allAt {
		w.allAt = now + witnessEvery - witnessEarly
		return silent
	}
	w.turn++
	return []witness{silent[w.turn%len(silent)]}
}

// ask repeats the requests without an answer. When the next round is due, it
// ends the current one and begins the next.
func (w *witnesses) ask(now time.Duration) {
	if len(w.list) == 0 {
		w.at = never
		return
	}
	due := w.at
	if w.answered == nil && w.every == witnessEvery {
		due -= witnessEarly
	}
	if now < due {
		return
	}
	if w.answered == nil || now >= w.begun+w.every {
		if w.answered != nil {
			w.report()
		}
		w.begun, w.answered = now, make(map[witness]bool)
	}
	w.wait.asked(now)
	w.at = min(now+witnessRetry, w.begun+w.every)
	for _, o := range w.toAsk(now) {
		if !o.link.Ethernet {
			w.echoes.ask(o)
			continue
		}
		if err := w.query(o.link, o.addr, o.from); err != nil {
			w.warnOnce(notProbed, "interface", o.link.Name, "err", err)
		}
	}
}

// announced handles an ARP packet or neighbor advertisement, which may be the answer of a witness.
func (w *witnesses) announced(c vip.Announcement) {
	for _, o := range w.list {
		if o.addr == c.Addr && o.link.Ethernet && o.link.Name == c.Interface {
			w.witnessed(o)
		}
	}
}

// witnessed handles the answer of a witness. It reports the round to the core as soon
// as all witnesses have answered, or after each answer if the core requested frequent
// rounds.
func (w *witnesses) witnessed(from witness) {
	if i := slices.IndexFunc(w.list, func(o witness) bool { return o.addr == from.addr && o.link == from.link }); i >= 0 {
		from = w.list[i] // an echo reply comes with the address only
	}
	if w.answered == nil || w.answered[from] {
		return
	}
	w.answered[from] = true
	w.wait.answered()
	w.pings.answered(from, w.now())
	all := len(w.answered) == len(w.list)
	if w.every < witnessEvery || all {
		w.report()
	}
	if all {
		w.answered, w.at = nil, w.begun+w.every
	}
}

func (w *witnesses) report() {
	w.push(core.Witnessed{Begun: w.begun, Answered: len(w.answered), Limited: w.pings.limited(w.now())})
}

// icmpProber sends ICMP echo requests (RFC 792, RFC 4443) to witnesses behind
// routers. It has one raw socket for each, connected so that it receives only
// packets from that witness.
type icmpProber struct {
	heard chan netip.Addr
	wake  worker.Signal
	want  atomic.Pointer[[]witness]
	conns sync.Map // witness -> *icmp.Conn
}

func newICMPProber() *icmpProber {
	e := &icmpProber{heard: make(chan netip.Addr), wake: worker.NewSignal()}
	e.set(nil)
	return e
}

func (e *icmpProber) set(far []witness) {
	e.want.Store(&far)
	e.wake.Set()
}

// witnessEcho is the identifier of the echo requests.
const witnessEcho = 0x7669

// ask sends one echo request. It ignores errors: the answer will be missing.
func (e *icmpProber) ask(w witness) {
	if c, ok := e.conns.Load(w); ok {
		_ = c.(*icmp.Conn).Send(netip.Addr{}, w.addr.WithZone(""), icmp.Request(icmp.TypesOf(w.addr.Is6()).EchoRequest, witnessEcho, 1, nil))
	}
}

// run keeps a socket open for each witness until ctx ends. After an error, such as a
// missing route, it opens the socket again.
func (e *icmpProber) run(ctx context.Context) {
	worker.ForEach(ctx, e.wake, func() []witness { return *e.want.Load() }, func(ctx context.Context, w witness) {
		worker.Retry(ctx, func(ctx context.Context) error { return e.read(ctx, w) }, func(error) {})
	})
}

func (e *icmpProber) read(ctx context.Context, w witness) error {
	reply := icmp.TypesOf(w.addr.Is6()).EchoReply
	c, err := icmp.Open(w.addr.Is6(), reply)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := cmp.Or(c.BindToDevice(w.via.name), c.Connect(w.addr.WithZone(""))); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { c.Close() })()
	e.conns.Store(w, c)
	defer e.conns.Delete(w)
	buf := make([]byte, 256)
	for {
		b, from, err := c.Receive(buf)
		if err != nil {
			return err
		}
		if from != w.addr.WithZone("") || len(b) < 8 || b[0] != reply || b[1] != 0 || binary.BigEndian.Uint16(b[4:]) != witnessEcho {
			continue // not a reply to one of our requests
		}
		select {
		case e.heard <- w.addr:
		case <-ctx.Done():
			return nil
		}
	}
}
