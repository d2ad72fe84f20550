package scorecard

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The programs that can be the director.
const (
	ipvsd      = "ipvsd"
	ldirectord = "ldirectord"
	keepalived = "keepalived"
)

func isRival(name string) bool { return name == ldirectord || name == keepalived }

// programOf returns which program a binary is. It recognizes the rivals by their file names.
func programOf(binary string) string {
	if name := filepath.Base(binary); isRival(name) {
		return name
	}
	return ipvsd
}

func canPlay(program string, c cell) bool {
	switch program {
	case keepalived:
		return !c.story.takesOut
	case ldirectord:
		return !c.setup.isCluster() && !c.setup.has(marked)
	}
	return true
}

// hasRetry reports whether a binary has what the option retry needs on a farm.
func hasRetry(binary string, s setup) bool {
	if programOf(binary) != ipvsd {
		return false
	}
	if s.forward == "nat" {
		keys, _ := exec.Command(binary, "config", "reference").Output()
		return strings.Contains(string(keys), "retry = false")
	}
	help, _ := exec.Command(binary, "realserver", "setup", "-h").CombinedOutput()
	return strings.Contains(string(help), "-retry")
}

// director is the program under test, on its host.
type director struct {
	program        string
	setup          setup
	host           *lab.Host
	proc           *lab.Proc
	maintenanceDir string
	table          int // the host's /proc/net/ip_vs
}

func startDirector(t *testing.T, h *lab.Host, s setup, withRetry bool) *director {
	d := &director{program: programOf(farm.Binary()), setup: s, host: h, maintenanceDir: t.TempDir()}
	h.Private("/run", "/var/lib/ipvsd", "/var/lib/ipvsd-ldirectord")

	// With its own file, ipvsd sets this itself. The rivals then get it, too.
	if d.program != ipvsd && !s.has(ldirectordFile) {
		h.SetSysctl("net.ipv4.vs.expire_nodest_conn", "1")
	}
	must(t, h.Do(func() (err error) {
		d.table, err = unix.Open("/proc/thread-self/net/ip_vs", os.O_RDONLY|unix.O_CLOEXEC, 0)
		return err
	}))
	t.Cleanup(func() { unix.Close(d.table) })

	save := func(name, text string) string {
		path := filepath.Join(t.TempDir(), name)
		farm.WriteFile(t, path, text, 0o644)
		return path
	}
	if d.program != ipvsd && s.needsNftables() {
		h.Run("nft", "-f", save("rules.nft", s.rivalRules()))
	}
	if d.program != ipvsd && s.has(snat) {
		h.SetSysctl("net.ipv4.vs.conntrack", "1")
	}
	switch {
	case d.program == keepalived:
		d.proc = h.Start(farm.Binary(), "--dont-fork", "--log-console", "--check", "--use-file", save("web.conf", s.keepalivedService()))
	case d.program == ldirectord:
		d.proc = h.Start(farm.Binary(), save("web.cf", d.ldirectordCF()), "start")
	case s.has(ldirectordFile):
		d.proc = h.Start(farm.Binary(), "director", "-c", save("web.cf", d.ldirectordCF()))
	default:
		d.proc = h.Start(farm.Binary(), "director", "-c", save("web.toml", d.ipvsdTOML(withRetry)))
	}
	return d
}

// warmUp is the time after which the director behaves as it does for the rest of its life.
func (d *director) warmUp() time.Duration {
	if d.program == ipvsd {
		return 31500 * time.Millisecond // it has fewer test connections in its first 31 s
	}
	return d.setup.interval + 2*time.Second
}

// kernelServer is a real server in the kernel's table.
type kernelServer struct{ weight, entries int }

func (d *director) servers(t *testing.T) map[netip.Addr]kernelServer {
	var text [1024]byte
	n, err := unix.Pread(d.table, text[:], 0)
	must(t, err)
	servers := map[netip.Addr]kernelServer{}
	for line := range strings.Lines(string(text[:n])) {
		var addr []byte
		var serverPort, weight, active, inactive int
		var method string
		_, err := fmt.Sscanf(line, " -> %X:%X %s %d %d %d", &addr, &serverPort, &method, &weight, &active, &inactive)
		if err == nil {
			servers[netip.AddrFrom4([4]byte(addr))] = kernelServer{weight: weight, entries: active + inactive}
		}
	}
	return servers
}
