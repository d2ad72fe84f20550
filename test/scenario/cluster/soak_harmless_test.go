package cluster

import (
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// harmlessFaults would not hurt the clients of a director that does nothing. They have each fifth round to themselves,
// so that no other fault excuses a failed request.
var harmlessFaults = []struct {
	name string
	run  func(s *soak, r *rand.Rand)
}{
	{"the real servers limit the connections of each address", (*soak).limitSources},
	{"another program takes all memory", (*soak).takeMemory},
	{"the active director's disk hangs during a drain and a failure", (*soak).freezeDisk},
	{"the directors reboot in turn under resting connections", (*soak).rebootInTurn},
	{"the standbys are broken, and an operator tries to move the VIP", (*soak).breakStandbys},
}

const harmlessEvery = 5

// sshService has the default interval, since `ufw limit` would not allow the checks of the web service.
const sshService = `
[[virtual]]
name = "ssh"
address = "192.168.0.105:22"
check = { type = "connect", interval = "10s", timeout = "5s" }
`

// restingService has no check, so its connections depend on nothing but the directors.
const restingService = `
[[virtual]]
name = "resting"
address = "192.168.0.105:9"
check = { type = "on" }
`

// rebootInTurn spares the last director, which must show leaks.
func (s *soak) rebootInTurn(*rand.Rand) {
	resting := s.Client.Rest(20, farm.VIP4+":9")
	time.Sleep(12 * time.Second) // the kernel no longer repeats them
	for _, l := range s.Directors[:len(s.Directors)-1] {
		l.Reboot()
		scenario.FailoverWhenReady(s.Cluster, l)
	}
	scenario.AtMostBroken(s.T, "reboots", resting, 0)
}

// breakStandbys gives all standbys a fault that can be known before a move, or one that shows only after it.
func (s *soak) breakStandbys(r *rand.Rand) {
	active := s.Directors[slices.IndexFunc(s.Directors, (*farm.Director).HoldsVIP)]
	hidden := r.IntN(2) == 0
	var undos []func()
	for _, l := range s.Directors {
		if l != active && hidden {
			undos = append(undos, scenario.FilterInSwitch(l.Host, farm.VIP4))
		} else if l != active {
			undos = append(undos, scenario.DropInput(l.Host, "-p", "tcp", "--dport", "80", "-d", farm.VIP4))
		}
	}
	began := time.Now()
	asked := s.Directors[r.IntN(len(s.Directors))]
	out, code := asked.Try("failover")
	time.Sleep(3 * time.Second)
	report := s.load.Between(began, time.Now())
	if code != 1 || !active.HoldsVIP() || report.Outage.Duration() > map[bool]time.Duration{true: 2 * time.Second}[hidden] {
		s.T.Errorf("ipvsd failover: exit status %d; %v\n%s", code, report, out)
	}
	for _, undo := range undos {
		undo()
	}
	for _, l := range s.Directors { // each is tried again
		l.WantExit(0, "failover", "--to", l.Name)
	}
}

func (s *soak) limitSources(r *rand.Rand) {
	var counters []func() int
	for _, h := range s.Nodes {
		h.Run("iptables", "-A", "INPUT", "-s", s.Client.Addr("4").String(), "-j", "ACCEPT") // it stands for many clients
		counters = append(counters, scenario.UFWLimit(s.T, h, 22))
		defer h.Run("sh", "-ec", "for c in iptables ip6tables; do $c -F; $c -X; done")
	}
	var sessions []net.Conn
	for range 16 {
		c, err := s.Client.Dial("tcp", farm.VIP4+":22", 900*time.Millisecond)
		if err != nil {
			s.T.Errorf("a new session: %v", err)
			continue
		}
		defer c.Close()
		sessions = append(sessions, c)
		time.Sleep(time.Duration(1000+r.IntN(2000)) * time.Millisecond)
	}
	scenario.StillThere(s.T, sessions...)
	for i, rejected := range counters {
		if n := rejected(); n > 0 {
			s.T.Errorf("%s has rejected %d packets of the directors", s.Nodes[i].Name, n)
		}
	}
}

// takeMemory hits all directors, because the lab has one kernel.
func (s *soak) takeMemory(*rand.Rand) {
	scenario.ReserveMemory(s.T, 66*scenario.Megabyte) // as with transparent huge pages on a machine with a few GB
	defer scenario.LeaveMemory(s.T, 0)()
	s.noneFailsFor(12 * time.Second)
}

func (s *soak) freezeDisk(r *rand.Rand) {
	l := s.holders()[0]
	order := slices.DeleteFunc(r.Perm(len(s.webs)), func(i int) bool { return soakReals[i] == s.model.heldWeb() })
	failing := s.webs[order[0]]
	s.disks[l].freeze()
	defer s.disks[l].thaw()
	if held := s.model.heldWeb(); held != "" {
		s.enableAll(l, held)
	}
	s.hold(l, "drain", soakReals[order[1]], soakUsers[0])
	failing.Page(farm.TestPage, 500, "")
	defer failing.Page(farm.TestPage, 200, farm.TestBody+"\n")
	time.Sleep(3 * time.Second)
	report := s.noneFailsFor(15 * time.Second)
	for _, i := range order[:2] {
		if name := s.webs[i].Name; report.Servers[name].Count > 0 {
			s.T.Errorf("%s is drained or has failed, but serves: %v", name, report)
		}
	}
}

func (s *soak) noneFailsFor(d time.Duration) lab.Report {
	from := time.Now()
	time.Sleep(d + 2*time.Second) // for the last requests to end
	report := s.load.Between(from, from.Add(d))
	scenario.NoneFailed(s.T, report)
	return report
}
