package ordinary

import (
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// pageBytes is the size of a page in a heavy set-up. It needs several round trips, so a chore meets requests halfway.
const pageBytes = 100_000

// delayPackets puts the clients at a distance. Without a delay, a packet arrives inside the sender's system call.
func (f *testFarm) delayPackets() {
	f.router.Delay(20*time.Millisecond, eth(outside))
	for _, s := range f.servers {
		s.Delay(time.Millisecond)
	}
}

// startOtherClients starts the UDP client of a heavy set-up, and a long connection for each real server. The result stops and
// judges them.
func (f *testFarm) startOtherClients() (expectServed func()) {
	if !f.heavy {
		return func() {}
	}
	var long []*lab.Hold
	for range f.reals {
		long = append(long, f.client.Hold("tcp", hostPort(f.vip, talkPort), f.pace))
	}
	udp := f.client.Load("udp://"+hostPort(f.vip, webPort), lab.Every(f.pace))
	return func() {
		f.t.Helper()
		f.expectLoss(f.withoutAnswerUnderWay(udp.Stop()), f.outage)
		for _, c := range long {
			f.expectUnbroken(c)
		}
	}
}

// withoutAnswerUnderWay excuses the UDP query that was between the director and its server when the VIP moved. With nat, its
// answer reaches the new director before the flow's record does. A query takes less than the pace, so there is at most one.
func (f *testFarm) withoutAnswerUnderWay(r lab.Report) lab.Report {
	if f.forward != "nat" || f.active[0] == f.directors[0] {
		return r
	}
	moved := f.active[0].Status().Cluster.Groups[0].Since
	i := slices.IndexFunc(r.Failed, func(query lab.Failure) bool { return query.Time.Sub(moved).Abs() < f.pace })
	if i >= 0 {
		f.t.Logf("the answer to a query %v before the move was under way", moved.Sub(r.Failed[i].Time))
		r.Failed = slices.Delete(r.Failed, i, i+1)
	}
	return r
}

func (f *testFarm) expectUnbroken(c *lab.Hold) {
	f.t.Helper()
	r := c.Stop()
	f.t.Log(r)
	if r.Server == f.killed {
		return
	}
	if r.Broken != nil {
		f.t.Errorf("a long connection broke: %v", r.Broken)
	}
	if most := f.pace + f.outage + time.Second; r.Silence > most {
		f.t.Errorf("a long connection was silent for %v, want at most %v", r.Silence, most)
	}
}
