package scorecard

import (
	"fmt"
	"strings"
	"syscall"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// member is a director of a cluster, with ipvsd or keepalived.
type member struct {
	*farm.Director
	cluster   *cluster
	number    byte
	priority  int       // for keepalived
	addresses *lab.Proc // prints each change of the host's addresses
}

func (m *member) name() string { return fmt.Sprint("director", m.number) }

func (m *member) start() {
	if programOf(m.Binary) == ipvsd {
		m.Start(m.cluster.ipvsdTOML(m))
		return
	}
	dir := m.T.TempDir() // without the PID files of a killed keepalived
	farm.WriteFile(m.T, dir+"/conf", m.cluster.keepalivedConf(m), 0o644)
	m.Proc = m.Host.Start(m.Binary, "--dont-fork", "--log-console", "--use-file", dir+"/conf",
		"--pid", dir+"/pid", "--vrrp_pid", dir+"/vrrp", "--checkers_pid", dir+"/checkers")
}

// signal sends a signal to all processes of the daemon.
func (m *member) signal(s syscall.Signal) {
	m.Proc.Signal(syscall.Signal(0)) // the lab must know that the farm doesn't rest
	must(m.T, syscall.Kill(-m.Proc.PID(), s))
}

func (m *member) powerOff() {
	m.Host.Cut()
	m.signal(syscall.SIGKILL)
}

// lose drops so many percent of the frames to and from the director, on all its networks.
func (m *member) lose(in, out float64) {
	m.Host.LossIn(in)
	m.Host.LossOut(out)
}

// filter appends a rule to the director's chain INPUT.
func (m *member) filter(rule string) { m.Host.Run(strings.Fields("iptables -A INPUT " + rule)...) }

// takeovers returns how often the director has added the VIP. To renew its lifetime doesn't count.
func (m *member) takeovers() (n int) {
	held := false
	for line := range strings.Lines(m.addresses.Output()) {
		if !strings.Contains(line, " "+m.VIP+"/") {
			continue
		}
		holds := !strings.HasPrefix(line, "Deleted")
		if holds && !held {
			n++
		}
		held = holds
	}
	return n
}
