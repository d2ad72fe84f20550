package ordinary

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func servePushes(f *testFarm) { f.morePorts = append(f.morePorts, pushPort) }

// openPushes connects three clients.
func (f *testFarm) openPushes() *lab.Pushes {
	var servers []*lab.Host
	for _, s := range f.servers {
		servers = append(servers, s.Host)
	}
	p := lab.ServePushes(pushPort, servers...)
	for i := range 3 {
		h := f.machine(fmt.Sprint("reader", i+1), 40+i, outside)
		h.Route("default", f.addr(outside, 254))
		p.Open(hostPort(f.vip, pushPort), 20000, 3, h)
	}
	return p
}

func failOverAndBack(f *testFarm) {
	first, second := f.directors[0], f.directors[1]
	conns := f.openPushes()
	time.Sleep(time.Second)
	began := time.Now()
	first.Must("failover")
	f.expectMove()
	scenario.AllContinue(f.t, "after the failover", conns)

	time.Sleep(5 * time.Second)
	second.Must("failover", "--to", first.Name)
	f.active = f.directors[:1]
	f.awaitHolders()
	time.Sleep(f.gap)
	if f.gap > 0 { // each of the two moves has it
		f.outage = time.Since(began)
	}
	scenario.AllContinue(f.t, "after the way back", conns)
}
