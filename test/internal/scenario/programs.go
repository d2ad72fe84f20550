package scenario

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// StartNamed starts a process that only has the name of a program.
func StartNamed(t *testing.T, h *lab.Host, name string, args ...string) *lab.Proc {
	program := filepath.Join(t.TempDir(), name)
	farm.WriteFile(t, program, "#!/bin/sh\nsleep 1000\n", 0o755)
	p := h.Start(append([]string{program}, args...)...)
	time.Sleep(100 * time.Millisecond)
	return p
}

// StartKeepalived starts it with a file of its own.
func StartKeepalived(l *farm.Director, file string) {
	l.T.Helper()
	path := l.Path("keepalived.conf")
	farm.WriteFile(l.T, path, file, 0o600)
	l.Proc = l.Host.Start("/usr/sbin/keepalived", "--dont-fork", "--log-console", "--use-file", path,
		"--pid", l.Path("main.pid"), "--vrrp_pid", l.Path("vrrp.pid"),
		"--checkers_pid", l.Path("checkers.pid"))
	farm.LogOnFailure(l.T, l.Name+", keepalived", l.Proc)
}

func EndDirector(f *farm.Farm, sig syscall.Signal) {
	f.T.Helper()
	f.Proc.Signal(sig)
	lab.Eventually(f.T, "the director has ended", func() bool { return !f.Proc.Running() })
}

// StartAgent answers every connection to port 9000 with a line.
func StartAgent(t *testing.T, h *lab.Host, says func() string) {
	t.Helper()
	l, err := h.Listen("tcp", ":9000")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			fmt.Fprintln(conn, says())
			_ = conn.Close()
		}
	}()
}

// ShadowUsers is a farm that serves clients without ipvsd. Its director has the users ipvsd, mon and bob. /run/check is
// a program of root, and /run/mon/check one of mon; both write their user ID and capabilities to /run/out/ran.
type ShadowUsers struct{ *farm.Farm }

func NewShadowUsers(t *testing.T) ShadowUsers {
	base, _ := farm.NewDR(t, 2)
	f := ShadowUsers{base}
	f.Host.Own("/etc")
	f.Host.Private("/run")
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.Sh(`sed -i '/^\(ipvsd\|mon\|bob\|keepalived_script\):/d' /etc/passwd /etc/group
		id=4000; for name in ipvsd mon bob; do id=$((id+1)); echo $name:x:$id:$id::/:/bin/false >>/etc/passwd; echo $name:x:$id: >>/etc/group; done
		install -d -m 777 /run/out; install -d -o mon /run/mon; install -d -o ipvsd /run/ipvsd
		printf '#!/bin/sh\numask 0; echo $(id -u) $(grep ^CapPrm /proc/self/status | tr -dc 1-9) >>/run/out/ran\n' >/run/check
		chmod 755 /run/check; install -o mon /run/check /run/mon/check; install -o bob /run/check /run/bob
		ipvsadm -A -t ` + farm.VIP4 + `:80 -s rr; ipvsadm -a -t ` + farm.VIP4 + `:80 -r 192.168.0.101 -g`)
	return f
}

func (f ShadowUsers) Sh(script string) string {
	f.T.Helper()
	return strings.TrimSpace(f.Host.Run("sh", "-ec", "umask 022; "+script))
}

func (f ShadowUsers) Put(path, text string) {
	f.T.Helper()
	f.Host.Run("sh", "-c", `umask 022; printf %s "$1" >"$0"`, path, text)
}

// Users returns the IDs of the users that ran a check since the last call. Only root may have had capabilities.
func (f ShadowUsers) Users() string {
	f.T.Helper()
	time.Sleep(5 * time.Second)
	return f.Sh("touch /run/out/ran; sed 's/^0 .*/0/' /run/out/ran | sort -u; rm /run/out/ran")
}

// StartShadow starts a director with --shadow, and waits until it compares.
func StartShadow(f *farm.Farm, file string) {
	f.T.Helper()
	f.Launch("--shadow", "-c", file)
	f.Await("the shadow compares", func(s status.Status) bool { return s.Shadow != nil && !s.Shadow.Since.IsZero() })
}
