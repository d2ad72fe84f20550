package ordinary

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
	"github.com/ipvsd/ipvsd/test/seed"
)

var histories = flag.Int("histories", 200, "the number of seeded histories")

// history is the past of a farm, and a failure after it. That must cost what it costs on a new farm.
type history struct {
	past    []string // names of pastChores
	failure string
}

// failures end a history.
var failures = []chore{
	{name: "holder-dies", do: func(f *testFarm) { f.holder().PowerOff() }},
	{name: "holder-stops", do: func(f *testFarm) { f.holder().StopWith(syscall.SIGTERM, stopLimit) }},
	{name: "standby-dies", do: func(f *testFarm) { f.lastStandby().PowerOff() }},
	{name: "program-stops", do: func(f *testFarm) {
		if proxy := f.holder().proxy; proxy != nil {
			proxy.Close()
		} else {
			f.servers[1].health.Close() // otherwise the server keeps its weight, and the outage of any farm has no end
			f.servers[1].stop()
		}
	}},
}

func choreNamed(list []chore, name string) chore {
	return list[slices.IndexFunc(list, func(c chore) bool { return c.name == name })]
}

func setupNamed(name string) setup {
	return setups[slices.IndexFunc(setups, func(s setup) bool { return s.name == name })]
}

// historyCells returns the histories that once were outages, and the seeded ones. CI runs those, and one seed for each set-up.
func historyCells() (cells []cell) {
	add := func(s setup, name string, h history, inCI bool) {
		cells = append(cells, cell{s, column{name: "history-" + name, run: h.run}, inCI})
	}
	three, proxy := setupNamed("three-directors"), setupNamed("tracked-proxy")
	add(proxy, "of-failover", history{[]string{"failover"}, "program-stops"}, true)
	add(three, "of-replacement", history{[]string{"replace-director"}, "standby-dies"}, true)

	farms := []setup{setupNamed("dr"), three, proxy, setupNamed("preempt")}
	first := seed.Or(0)
	for i := range uint64(*histories) {
		n := first + i
		s := farms[n%uint64(len(farms))]
		add(s, fmt.Sprint(n), randomHistory(s, n), i < uint64(len(farms)))
	}
	return cells
}

func randomHistory(s setup, seed uint64) (h history) {
	random := rand.New(rand.NewPCG(seed, 0))
	for range 2 + random.IntN(3) {
		h.past = append(h.past, randomChore(s, random))
	}
	h.failure = failures[random.IntN(len(failures))].name
	return h
}

func randomChore(s setup, random *rand.Rand) string {
	possible := slices.DeleteFunc(slices.Clone(pastChores), func(c chore) bool { return c.needs&s.lacks != 0 })
	return possible[random.IntN(len(possible))].name
}

const (
	restTime = 10 * time.Second
	// The outages of two new farms differ by less than this.
	sameOutage = 400 * time.Millisecond
)

func (h history) run(t *testing.T, s setup) {
	t.Logf("%+v", h)
	var old *testFarm
	var holder int
	var got time.Duration
	var logs string
	ok := t.Run("old", func(t *testing.T) {
		old = newFarm(t, s, prepareHistory)
		old.startWithPast(h.past...)
		holder = slices.Index(old.directors, old.holder())
		got = h.outage(old)
		for _, d := range old.directors {
			logs += fmt.Sprintf("%s:\n%s", d, d.Proc.Output())
		}
	})
	if !ok {
		return
	}

	f := newFarm(t, s, prepareHistory)
	f.reals = old.reals
	if f.preempts { // without a past, only the first director can be the holder
		holder = 0
	}
	f.startWithHolder(holder)
	want := h.outage(f)
	t.Logf("outage %v, on a new farm %v", got, want)
	if got > want+sameOutage {
		t.Errorf("%s: the outage lasts %v, want %v as on a new farm. The old one:\n%s", h.failure, got, want, logs)
	}
}

func (f *testFarm) startWithPast(past ...string) {
	f.startAll()
	for _, name := range past {
		choreNamed(pastChores, name).do(f)
		time.Sleep(2 * time.Second)
		f.awaitAnswer(f.vip, "")
	}
	time.Sleep(restTime)
	f.expectCleanStatus()
}

func prepareHistory(f *testFarm) {
	trackUplink(f)
	f.manyStarts = true
	if f.preempts {
		f.clusterKeys += "preempt_delay = \"1s\"\n"
	}
}

// startWithHolder lets the directors with a higher priority begin with a failed track.
func (f *testFarm) startWithHolder(holder int) {
	for _, d := range f.directors[:holder] {
		sh(d.Host, "ip link set uplink down")
	}
	f.active = f.directors[holder : holder+1]
	f.startAll()
	for _, d := range f.directors[:holder] {
		sh(d.Host, "ip link set uplink up")
	}
	time.Sleep(3 * time.Second)
}

// outage causes the failure, and returns the time from the first failed request to the last one.
func (h history) outage(f *testFarm) time.Duration {
	load := f.client.Load(f.url(f.vip), lab.Every(50*time.Millisecond))
	time.Sleep(time.Second)
	choreNamed(failures, h.failure).do(f)
	time.Sleep(6 * time.Second)
	r := load.Stop()
	if r.Outage.Open {
		f.t.Errorf("%s: clients still fail: %v", h.failure, r)
	}
	if len(r.Failed) == 0 {
		return 0
	}
	return r.Failed[len(r.Failed)-1].Time.Sub(r.Failed[0].Time)
}
