package ordinary

import (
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
		f.expectLoss(udp.Stop(), f.outage)
		for _, c := range long {
			f.expectUnbroken(c)
		}
	}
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
