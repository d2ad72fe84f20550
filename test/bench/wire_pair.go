package main

import (
	"fmt"
	"os"
	"time"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/test/lab"
)

// wirePair is a wire whose client is also the standby of its director.
type wirePair struct{ *wire }

const (
	wireName       = "web" // of the virtual service
	wireFinTimeout = 5 * time.Second
)

func (b *bench) wirePair() *wirePair {
	w := b.wire()
	w.client.Run(b.ipvsd, "cluster", "keygen", "-o", w.dir+"/key")
	w.director.DelAddr("eth0", wireService.Addr().String()+"/32")
	return &wirePair{w}
}

// file returns the configuration of a director. sync has the keys of [cluster.sync].
func (p *wirePair) file(name, addr, sync string) string {
	return fmt.Sprintf(`[director]
state_dir = %q
[cluster]
name = %q
listen = "%s:7946"
join = ["192.0.2.1", "192.0.2.2"]
key_file = %q
interface = "eth0"
[cluster.sync]
%s
[ipvs]
tcp_timeout = "2h"
tcpfin_timeout = %q
[[virtual]]
name = %q
address = %q
scheduler = "rr"
check = { type = "on" }
real = [{ address = %q }]
`, p.dir+"/"+name, name, addr, p.dir+"/key", sync, wireFinTimeout, wireName, wireService, wireReal)
}

// startActive returns when the director has the VIP.
func (p *wirePair) startActive(sync string) *director {
	socket := p.dir + "/active.sock"
	proc := p.start(p.file("active", "192.0.2.1", sync), p.b.ipvsd, "director", "--socket", socket, "-c")
	time.Sleep(6 * time.Second)
	return p.running(proc, socket)
}

// startStandby returns at once.
func (p *wirePair) startStandby(sync string) *director {
	socket, file := p.dir+"/standby.sock", p.dir+"/standby.toml"
	p.b.stage.must(os.WriteFile(file, []byte(p.file("standby", "192.0.2.2", sync)), 0o600))
	return p.running(p.client.Start(p.b.ipvsd, "director", "--socket", socket, "-c", file), socket)
}

func (p *wirePair) running(proc *lab.Proc, socket string) *director {
	l := &director{proc: proc, api: api.NewClient(socket)}
	return l
}

// shortConnections returns n connections with the four packets that a client sends at least.
func (p *wirePair) shortConnections(first, n, perSecond int) lab.Flood {
	return lab.Flood{
		Via: p.director.MAC(), To: wireService, First: first, N: n, Packets: n, PerSecond: perSecond,
		Flags: lab.SYN, Then: []byte{lab.ACK, lab.FIN | lab.ACK, lab.ACK},
	}
}
