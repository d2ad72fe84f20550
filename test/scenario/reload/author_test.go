package reload

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestCommandsWithFilesOfOthers: root's commands give up its rights for a file of the user ipvsd or of a person,
// and still do their work. The director runs with the user and the capabilities of its unit.
func TestCommandsWithFilesOfOthers(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	d := f.Host
	d.Own("/etc", "/var/lib", "/home")
	d.Private("/run")
	sh := func(script string) string { t.Helper(); return d.Run("sh", "-ec", script) }
	run := func(code int, want, args string) string {
		t.Helper()
		out, got := farm.TryOn(t, d, strings.Fields(args)...)
		if got != code || !strings.Contains(out, want) {
			t.Errorf("ipvsd %s: exit %d, want %d and %q\n%s", args, got, code, want, out)
		}
		return out
	}
	more := `
[[virtual]]
name = "more"
address = "192.168.0.105:81"
real = [{ address = "192.168.0.101" }]
[virtual.check]
type = "external"
command = ["/bin/sh", "-c", "grep -h '^Uid\\|^Cap[PEAI]' /proc/self/status /proc/$PPID/task/*/status >/run/out/$(id -u)"]
`
	web := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	d.Run("sh", "-ec", `sed -i '/^ipvsd:/d' /etc/passwd /etc/group
printf 'ipvsd:x:4001:4001::/:/bin/false\nalice:x:4002:4002::/home/alice:/bin/sh\n' >>/etc/passwd
printf 'ipvsd:x:4001:\nalice:x:4002:\n' >>/etc/group
install -d /etc/ipvsd; install -d -m 1777 /run/out; install -d -o ipvsd /run/ipvsd /var/lib/ipvsd; install "$0" /run/ipvsd-binary
printf '[director]\ninherit_capabilities = true\n%s%s' "$1" "$2" >/etc/ipvsd/ipvsd.toml; chown ipvsd: /etc/ipvsd/ipvsd.toml
mkdir -pm 700 /home/alice; printf %s "$1" >/home/alice/new.toml; chmod 664 /home/alice/new.toml; chown -R alice: /home/alice`,
		farm.Binary(), web, more)

	// Each thread of the command has the director's capabilities, 3000, and the program has none.
	run(0, "more -> ", "probe more")
	identity := strings.SplitAfterN(sh("cat /run/out/4001"), "\n", 6)
	program, threads := strings.Join(identity[:5], ""), identity[5]
	if !strings.Contains(program, "4001\t4001\t4001\t4001") || strings.Count(program, "\t0000000000000000") != 4 ||
		strings.Count(threads, "Uid:") != strings.Count(threads, "4001\t4001\t4001\t4001") ||
		strings.Count(threads, "Uid:") != strings.Count(threads, "CapPrm:\t0000000000003000") {
		t.Errorf("the program:\n%s\nthe command:\n%s", program, threads)
	}

	// --fix loads the module, sets sysctls, and repairs the real server that this machine is, too.
	run(0, "", "realserver setup --vip 192.168.0.106")
	d.DelAddr("lo", "192.168.0.106/32")
	sh("for m in $(grep -o '^ip_vs[a-z_]*' /proc/modules); do rmmod $m; done")
	fixed := fmt.Sprint(scenario.Examine(t, d, "--fix").Fixed)
	for _, want := range []string{"added 192.168.0.106/32", "expire_nodest_conn: 0 -> 1", "loaded module ip_vs"} {
		if !strings.Contains(fixed, want) {
			t.Errorf("--fix: %s, want %q", fixed, want)
		}
	}
	run(0, "", "realserver teardown")
	run(2, "-A -t 192.168.0.105:81", "plan")

	// The unit gives a key that root copied to the director before each start.
	sh(`umask 077; /run/ipvsd-binary cluster keygen >/etc/ipvsd/cluster.key
printf '[cluster]\nlisten = "192.168.0.103"\njoin = ["192.168.0.104"]\n' | install -o ipvsd /dev/stdin /etc/ipvsd/cluster.toml`)
	run(0, "fine", "config check -c /etc/ipvsd/cluster.toml")

	caps := "+net_admin,+net_raw"
	daemon := d.Start("setpriv", "--reuid=ipvsd", "--regid=ipvsd", "--clear-groups", "--inh-caps", caps, "--ambient-caps", caps,
		"/run/ipvsd-binary", "director")
	lab.Eventually(t, "the director has checked all real servers", func() bool {
		out, _ := farm.TryOn(t, d, "status", "--json")
		return strings.Count(out, fmt.Sprintf(`"state": %q`, status.StateUp)) >= 3
	})
	run(0, "Nothing to do", "plan")
	scenario.Examine(t, d).Has("the director runs")
	run(0, "web -> 192.168.0.102", "probe -c /etc/ipvsd/ipvsd.toml web")

	// A person may read neither the kernel's table nor the director's state and socket.
	const note = "only the rights of the user alice"
	run(0, note, "config check -c /home/alice/new.toml")
	run(0, "192.168.0.105", "firewall -c /home/alice/new.toml")
	run(2, "-D -t 192.168.0.105:81", "plan -c /home/alice/new.toml")
	d.SetSysctl("net.ipv4.vs.expire_nodest_conn", "0")
	out := run(2, note, "doctor --json --fix -c /home/alice/new.toml")
	if d.Sysctl("net.ipv4.vs.expire_nodest_conn") != "0" || strings.Contains(out, `"check": "port"`) {
		t.Errorf("doctor --fix with a person's file:\n%s\n%s", out, daemon.Output())
	}
}
