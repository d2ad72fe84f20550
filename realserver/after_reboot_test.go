package realserver

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func TestDetect(t *testing.T) {
	const wants = "/etc/systemd/system/multi-user.target.wants/"
	for _, c := range []struct {
		name, want string
		files      []string
	}{
		{"networkd", Networkd, networkdNode},
		{"netplan", Networkd, []string{
			"/usr/lib/systemd/systemd", wants + "systemd-networkd.service", "/run/systemd/network/10-netplan-eth0.network",
		}},
		{"networkd enabled but without files", Ifupdown, append([]string{wants + "systemd-networkd.service"}, ifupdownNode...)},
		{"networkd with only our file", Ifupdown, append([]string{wants + "systemd-networkd.service", networkFile}, ifupdownNode...)},
		{"ifupdown", Ifupdown, ifupdownNode},
		{"ifupdown without systemd", Ifupdown, []string{"/usr/sbin/ifup", "/etc/network/interfaces=source-directory interfaces.d\n"}},
		{"ifupdown that does not read interfaces.d", Ifupdown, []string{
			"/usr/lib/systemd/systemd", "/sbin/ifup", wants + "networking.service", "/etc/network/interfaces=auto lo\n",
		}},
		{"ifupdown removed, its files left", Unit, []string{
			"/usr/lib/systemd/systemd", "/etc/network/interfaces=source /etc/network/interfaces.d/*\n",
		}},
		{"NetworkManager beside ifupdown", Ifupdown, append([]string{wants + "NetworkManager.service"}, ifupdownNode...)},
		{"NetworkManager", Unit, append([]string{wants + "NetworkManager.service"}, unitNode...)},
		{"neither", Unit, unitNode},
		{"nothing", "", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t, c.files...)
			got, why, err := Detect(h.Root)
			if got != c.want || (err != nil) != (c.want == "") || (why == "") != (c.want == "") {
				t.Errorf("got %q, %q, %v; want %q", got, why, err, c.want)
			}
		})
	}
}

// TestFiles holds what is written to testdata; -update rewrites it.
func TestFiles(t *testing.T) {
	dr := Options{VIPs: []string{"192.168.0.105", "192.168.0.106", "fd00::105"}, Persist: true}
	tun := Options{VIPs: []string{"192.168.0.105", "fd00::105"}, Method: "tun", Persist: true}
	gue := Options{VIPs: tun.VIPs, Method: "gue", Persist: true}
	nat := Options{VIPs: []string{"192.168.0.105"}, Method: "nat", Persist: true}
	for _, c := range []struct {
		name  string
		files []string
		opts  Options
	}{
		{"networkd-dr", networkdNode, dr},
		{"ifupdown-dr", ifupdownNode, dr},
		{"ifupdown-tun", ifupdownNode, tun},
		{"ifupdown-gue", ifupdownNode, gue},
		{"unit-dr", unitNode, dr},
		{"unit-tun", unitNode, tun},
		{"unit-nat", unitNode, nat},
		{"unit-packaged", append([]string{"/lib/systemd/system/ipvsd-realserver.service"}, unitNode...), dr},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t, c.files...)
			h.kernel.state.Sysctls[conf4("all", "rp_filter")] = "1"
			h.kernel.state.Sysctls[conf4("all", "accept_redirects")] = "1"
			h.kernel.state.Sysctls[conf4("eth0", "arp_ignore")] = "3"
			before := h.everything(t)
			if _, err := h.setup(t, c.opts); err != nil {
				t.Fatal(err)
			}
			got := written(h, before, h.everything(t))
			golden := filepath.Join("testdata", "persist", c.name+".txt")
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("%s (-want +got):\n%s", golden, diff)
			}
		})
	}
}

// written prints the files that setup made, but for the record and the fixed texts around the script's settings.
func written(h *testNode, before, after map[string]string) string {
	var b strings.Builder
	var names []string
	for name := range after {
		if _, ok := before[name]; !ok && strings.HasPrefix(name, h.Root) && name != h.recordPath() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		fmt.Fprintf(&b, "-- %s --\n%s", strings.TrimPrefix(name, h.Root), after[name])
		if !strings.HasSuffix(after[name], "\n") {
			b.WriteString("\n")
		}
	}
	start, _, _ := strings.Cut(scriptText, "addresses=")
	_, end, _ := strings.Cut(scriptText, "@COMMANDS@\n")
	return strings.NewReplacer(start, "…\n", end, "…\n", watcherText, "…\n").Replace(b.String())
}

// TestOverridden: /etc/sysctl.conf is read last on Debian, as 99-sysctl.conf.
func TestOverridden(t *testing.T) {
	h := newHost(t, append([]string{
		"/etc/sysctl.d/10-first.conf=net.ipv4.conf.all.arp_ignore=0\n",
		"/etc/sysctl.d/99-sysctl.conf=# net.ipv4.conf.all.arp_announce=0\nnet.ipv4.conf.all.arp_ignore = 0\nnet/ipv4/conf/all/arp_announce=2\n",
	}, unitNode...)...)
	if _, err := h.setup(t, many); err != nil {
		t.Fatal(err)
	}
	r, err := h.Status(Goal{})
	if err != nil || len(r.Missing) != 1 || r.Missing[0].What != "/etc/sysctl.d/99-sysctl.conf sets net.ipv4.conf.all.arp_ignore to 0" {
		t.Errorf("%v, missing %v", err, r.Missing)
	}
}

// TestForgedRecord: root acts on the record, and the director's user can write
// in its directory. A value that setup does not write is refused before any
// change, because it would be an instruction in a file that root reads at boot.
func TestForgedRecord(t *testing.T) {
	const (
		setting = "not a sysctl that setup changes"
		file    = "not a file that setup writes"
		value   = "not a valid value for"
		address = "not an address that setup adds"
		link    = "not an interface that setup uses"
	)
	sysctl := func(key, before, set string) string {
		return fmt.Sprintf(`"sysctls":[{"key":%q,"before":%q,"set":%q}]`, key, before, set)
	}
	for _, c := range []struct{ record, want string }{
		{sysctl("kernel/core_pattern", "0", "1"), setting},
		{sysctl("net/../kernel/core_pattern", "0", "1"), setting},
		{sysctl("../../etc/passwd", "0", "1"), setting},
		{sysctl("net/ipv4/ip_default_ttl", "64", "1"), setting},
		{sysctl("net/ipv4/conf/../arp_ignore", "0", "1"), setting},
		{sysctl("net/ipv4/conf/x\n    up id\n/arp_ignore", "0", "1"), setting},
		{sysctl("net/ipv4/conf/all/arp_ignore", "0", "1\nkernel.core_pattern = |/tmp/x %p"), value},
		{sysctl("net/ipv4/conf/all/arp_ignore", "1\n", "1"), value},
		{`"files":["/var/lib/ipvsd/link/passwd"]`, file},
		{`"files":["/etc/ipvsd/link/passwd"]`, file},
		{`"files":["/etc/../var/lib/ipvsd/link/passwd"]`, file},
		{`"files":["/etc/systemd/system/ssh.service"]`, file},
		{`"links":["eth0"]`, link},
		{`"persist":"a shell"`, "not a valid persistence method"},
		{`"addresses":[{"prefix":"192.0.2.1/32","link":"lo","label":"lo:0\n    up id"}]`, address},
		{`"addresses":[{"prefix":"192.0.2.1/32","link":"eth0"}]`, address},
		{`"addresses":[{"prefix":"192.0.2.1/24","link":"lo"}]`, address},
		{`"addresses":[{"prefix":"fe80::1%x/128","link":"lo"}]`, "read the setup record"},
		{`"goal":{"vips":[{"address":"127.0.0.1","method":"dr"}]}`, "a loopback address"},
		{`"goal":{"vips":[{"address":"192.0.2.1","method":"x"}]}`, `method "x"`},
		{`"goal":{"vips":[{"address":"192.0.2.1","method":""}]}`, `method ""`},
		{`"goal":{"nat":true,"gateway":"fe80::1%x\ny"}`, "not an IP address"},
	} {
		h := newHost(t, unitNode...)
		h.put(t, RecordFile+`={"version":1,`+c.record+`}`)
		before := h.everything(t)
		for name, act := range map[string]func() error{
			"teardown": h.Teardown,
			"setup":    func() error { return h.Setup(mustGoal(t, many)) },
		} {
			if err := act(); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s with %s: %v, want an error with %q", name, c.record, err, c.want)
			}
		}
		if diff := cmp.Diff(before, h.everything(t)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.record, diff)
		}
	}
}

// TestRecordOfAnotherUser: a record that root did not write is refused, and the
// one that root wrote is accepted in a directory of the director's user.
func TestRecordOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to give files to another user")
	}
	const nobody = 65534
	h := newHost(t, unitNode...)
	if _, err := h.setup(t, many); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(filepath.Dir(h.recordPath()), nobody, nobody); err != nil {
		t.Fatal(err)
	}
	if out, err := h.setup(t, many); err != nil {
		t.Errorf("root's record in a directory of another user: %v\n%s", err, out)
	}
	if err := os.Chown(h.recordPath(), nobody, nobody); err != nil {
		t.Fatal(err)
	}
	before := h.everything(t)
	for name, act := range map[string]func() error{
		"setup":    func() error { return h.Setup(Goal{}) },
		"teardown": h.Teardown,
	} {
		if err := act(); err == nil || !strings.Contains(err.Error(), "chown root: "+h.recordPath()) {
			t.Errorf("%s with another user's record: %v", name, err)
		}
	}
	if diff := cmp.Diff(before, h.everything(t)); diff != "" {
		t.Errorf("changed (-want +got):\n%s", diff)
	}
}

// TestRecordIsNamedPipe: removing the package runs teardown, which must not wait
// for somebody to write into the pipe.
func TestRecordIsNamedPipe(t *testing.T) {
	h := newHost(t, unitNode...)
	if err := os.MkdirAll(filepath.Dir(h.recordPath()), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(h.recordPath(), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := h.Teardown(); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("teardown: %v", err)
	}
}

// TestNamesFromTheKernel: with CAP_NET_ADMIN the director's user can give an
// address any label and an interface nearly any name. Neither becomes an
// instruction in a file that root's programs read.
func TestNamesFromTheKernel(t *testing.T) {
	for name, files := range map[string][]string{"ifupdown": ifupdownNode, "networkd": networkdNode} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, files...)
			h.kernel.state.Addrs = append(h.kernel.state.Addrs, lo("192.168.0.105/32", "lo:0\nup id"))
			h.kernel.state.Links["$(id)"] = Link{Up: true}
			h.kernel.addConf("$(id)")
			h.kernel.state.Sysctls[conf4("$(id)", "arp_ignore")] = "3"
			before := h.everything(t)
			if _, err := h.setup(t, many); err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(written(h, before, h.everything(t))) {
				if strings.Contains(line, "id") && line != "-net.ipv4.conf.$(id).arp_ignore = 1\n" {
					t.Errorf("written: %s", line)
				}
			}
			if r, err := h.Status(Goal{}); err != nil || !r.OK() {
				t.Errorf("status: %v, missing %v", err, r.Missing)
			}
			if err := h.Teardown(); err != nil {
				t.Error(err)
			}
		})
	}
}
