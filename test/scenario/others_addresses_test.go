package scenario

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

const leaveAddresses = "manage_addresses = false"

func (f *farm) hasAddress(addr string) bool {
	return slices.ContainsFunc(f.director.Addrs("eth0"), func(p netip.Prefix) bool { return p.Addr().String() == addr })
}

// wantAddresses checks after a while, longer than any retry takes, which addresses the director's machine has; "!A" is one that
// it must not have.
func (f *farm) wantAddresses(when string, addrs ...string) {
	f.t.Helper()
	time.Sleep(6 * time.Second)
	for _, a := range addrs {
		if addr, absent := strings.CutPrefix(a, "!"); f.hasAddress(addr) == absent {
			f.t.Fatalf("%s: want %s, have %v", when, a, f.director.Addrs("eth0"))
		}
	}
}

func (f *farm) end(sig syscall.Signal) {
	f.t.Helper()
	f.proc.Signal(sig)
	lab.Eventually(f.t, "the director has ended", func() bool { return !f.proc.Running() })
}

// TestAnotherProgramOwnsAddresses: with the key, the director serves wherever the VIP is put, and sends nothing about it.
func TestAnotherProgramOwnsAddresses(t *testing.T) {
	f, _ := drFarm(t, 2)
	mac, target := f.director.MAC(), netip.MustParseAddr(vip4).AsSlice()
	probes := f.client.Capture(func(frame []byte) bool { // ARP requests of the director for the VIP
		return len(frame) >= 42 && frame[12] == 8 && frame[13] == 6 && slices.Equal(frame[6:12], mac) && slices.Equal(frame[38:42], target)
	})
	body := quick(`scheduler = "rr"`, rs1, rs2)
	f.directorKeys = leaveAddresses
	f.start(body)
	healthy := func(want string, present bool) {
		t.Helper()
		if out, code := f.try("status", "--socket", f.socket()); code != 0 || !strings.Contains(out, want) {
			t.Errorf("status: exit %d, want %q\n%s", code, want, out)
		}
		metrics := f.director.Run("curl", "-s", "127.0.0.1:9117/metrics")
		if strings.Contains(metrics, "\nipvsd_address_present{") != present {
			t.Errorf("want ipvsd_address_present: %v\n%s", present, metrics)
		}
	}
	f.wantAddresses("at the start", "!"+vip4)
	healthy("  not here, managed by another program", false)

	f.director.AddAddr("eth0", vip4+"/24")
	load := f.client.Load("http://"+vip4+"/", lab.Every(time.Second))
	time.Sleep(40 * time.Second)
	noneFailed(t, load.Stop())
	healthy("  here, managed by another program", true)
	if out, code := f.try("doctor", "-c", f.file(), "--socket", f.socket()); code != 0 {
		t.Errorf("doctor: exit %d\n%s", code, out)
	}
	f.director.DelAddr("eth0", vip4+"/24")
	f.wantAddresses("after the move", "!"+vip4)
	if n := probes.Count(); n > 0 {
		t.Errorf("%d probes or announcements", n)
	}

	f.directorKeys = ""
	f.reload(body)
	f.wantAddresses("without the key", vip4)
	if probes.Count() == 0 {
		t.Error("the capture sees no probes")
	}
	f.directorKeys = leaveAddresses
	f.reload(body)
	f.end(syscall.SIGTERM)
	f.clean()
	f.wantAddresses("with the key again, after stop and clean", vip4)
}

// TestAddressThatWasThereFirst: without the key, an address stays the other program's, and the doctor names the key.
func TestAddressThatWasThereFirst(t *testing.T) {
	f, _ := drFarm(t, 2)
	f.director.AddAddr("eth0", vip4+"/24")
	body := quick(`scheduler = "rr"`, rs1, rs2)
	f.start(body)
	f.director.DelAddr("eth0", vip4+"/24")
	f.reload(body)
	f.wantAddresses("after the move", "!"+vip4)
	if a := f.status().Addresses[0]; a.State != status.AddressMissing || !strings.Contains(a.Error, leaveAddresses) {
		t.Errorf("%+v", a)
	}

	for _, name := range []string{"pacemakerd", "heartbeat", "keepalived"} {
		program := filepath.Join(f.dir, name)
		f.director.Run("cp", "/bin/sleep", program)
		f.director.Start(program, "1000")
	}
	out, _ := f.try("doctor", "-c", f.file(), "--socket", f.socket())
	if out = strings.Join(strings.Fields(out), " "); strings.Count(out, leaveAddresses) != 3 || !strings.Contains(out, "Pacemaker") {
		t.Errorf("doctor:\n%s", out)
	}
	f.end(syscall.SIGTERM)
	f.restart()
	f.wantAddresses("after a restart", vip4)
}

func addressesFile(last ...int) string {
	text := "[http]\nlisten = \"\"\n"
	for _, n := range last {
		text += fmt.Sprintf("[[vip]]\naddress = \"192.168.0.%d\"\ninterface = \"eth0\"\n"+
			"routes = [\"10.%[1]d.0.0/16 via 192.168.0.1\"]\nrules = [\"from 192.168.0.%[1]d table 7\"]\n", n)
	}
	return text
}

// TestTwoInstances: whatever one director does, the addresses, routes and rules of another one on its machine stay.
func TestTwoInstances(t *testing.T) {
	one := newFarm(t, 0)
	two := &farm{t: t, director: one.director, dir: t.TempDir()}
	const a, b, c = "192.168.0.201", "192.168.0.202", "192.168.0.203"
	routed := func(when string, last int, want int) {
		t.Helper()
		out := one.director.Run("sh", "-c", "ip route; ip rule")
		if strings.Count(out, fmt.Sprintf("10.%d.0.0/16", last))+strings.Count(out, fmt.Sprintf("from 192.168.0.%d ", last)) != want {
			t.Fatalf("%s: want %d routes and rules for %d:\n%s", when, want, last, out)
		}
	}
	one.start(addressesFile(201))
	two.start(addressesFile(202, 203))
	two.reload(addressesFile(202))
	one.wantAddresses("after a reload", a, b, "!"+c)
	routed("after a reload", 203, 0)
	for _, f := range []*farm{one, two} {
		if s := f.status().Addresses[0]; s.State != status.AddressAdded || s.Repaired > 0 || s.Error != "" {
			t.Errorf("%+v", s)
		}
	}

	one.proc.Kill()
	two.end(syscall.SIGTERM)
	two.clean()
	two.dir = t.TempDir()
	two.start(addressesFile(202))
	one.wantAddresses("beside a killed director", a, b)
	routed("beside a killed director", 201, 2)

	one.start(addressesFile(203, 202))
	one.wantAddresses("with another file", "!"+a, b, c)
	one.end(syscall.SIGTERM)
	one.wantAddresses("after the stop of the second one with this address", b, "!"+c)
	if s := two.status().Addresses[0]; s.Repaired > 0 {
		t.Errorf("%+v", s)
	}
	one.restart()
	two.end(syscall.SIGTERM)
	one.wantAddresses("after the stop of the first one with this address", b, c)
}

// TestAddressesOfOlderRelease: a release without the record of addresses has left some.
func TestAddressesOfOlderRelease(t *testing.T) {
	f, _ := drFarm(t, 2)
	body := quick(`scheduler = "rr"`, rs1, rs2)
	f.start(addressesFile(201) + body)
	f.end(syscall.SIGUSR2)
	if err := os.Remove(filepath.Join(f.dir, "state", "addresses.json")); err != nil {
		t.Fatal(err)
	}
	load := f.client.Load("http://"+vip4+"/", lab.Every(100*time.Millisecond))
	f.start(body)
	f.wantAddresses("after the upgrade", vip4, "!192.168.0.201")
	noneFailed(t, load.Stop())
	f.end(syscall.SIGTERM)
	f.wantAddresses("after the stop", "!"+vip4)
}
