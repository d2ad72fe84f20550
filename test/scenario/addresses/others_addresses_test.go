package addresses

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
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// wantAddresses checks after a while, longer than any retry takes, which addresses the director's machine has; "!A" is one that
// it must not have.
func wantAddresses(f *farm.Farm, when string, addrs ...string) {
	f.T.Helper()
	time.Sleep(6 * time.Second)
	for _, a := range addrs {
		if addr, absent := strings.CutPrefix(a, "!"); f.Holds(addr) == absent {
			f.T.Fatalf("%s: want %s, have %v", when, a, f.Host.Addrs("eth0"))
		}
	}
}

// TestAnotherProgramOwnsAddresses: with the key, the director serves wherever the VIP is put, and never announces it.
func TestAnotherProgramOwnsAddresses(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	mac, target := f.Host.MAC(), netip.MustParseAddr(farm.VIP4).AsSlice()
	announcements := f.Client.Capture(func(frame []byte) bool {
		isGratuitous := scenario.IsARP(frame) && slices.Equal(frame[28:32], target) && slices.Equal(frame[38:42], target)
		return isGratuitous && slices.Equal(frame[6:12], mac)
	})
	body := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	f.DirectorKeys = scenario.LeaveAddresses
	f.StartReady(body)
	healthy := func(want string, present bool) {
		t.Helper()
		scenario.Says(t, f.WantExit(0, "status"), want)
		metrics := f.Host.Run("curl", "-s", "127.0.0.1:9117/metrics")
		if strings.Contains(metrics, "\nipvsd_address_present{") != present {
			t.Errorf("want ipvsd_address_present: %v\n%s", present, metrics)
		}
	}
	wantAddresses(f, "at the start", "!"+farm.VIP4)
	healthy("  not here, managed by another program", false)

	f.Host.AddAddr("eth0", farm.VIP4+"/24")
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(time.Second))
	time.Sleep(40 * time.Second)
	scenario.NoneFailed(t, load.Stop())
	healthy("  here, managed by another program", true)
	f.WantExit(0, "doctor", "-c", f.Config())
	f.Host.DelAddr("eth0", farm.VIP4+"/24")
	wantAddresses(f, "after the move", "!"+farm.VIP4)
	if n := announcements.Count(); n > 0 {
		t.Errorf("%d announcements", n)
	}

	f.DirectorKeys = ""
	f.Reload(body)
	wantAddresses(f, "without the key", farm.VIP4)
	if announcements.Count() == 0 {
		t.Error("the capture sees no announcements")
	}
	f.DirectorKeys = scenario.LeaveAddresses
	f.Reload(body)
	scenario.EndDirector(f, syscall.SIGTERM)
	f.Must("clean", "--state-dir", f.StateDir())
	wantAddresses(f, "with the key again, after stop and clean", farm.VIP4)
}

// TestAddressThatWasThereFirst: without the key, an address stays the other program's, and the doctor names the key.
func TestAddressThatWasThereFirst(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.Host.AddAddr("eth0", farm.VIP4+"/24")
	body := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	f.StartReady(body)
	f.Host.DelAddr("eth0", farm.VIP4+"/24")
	f.Reload(body)
	wantAddresses(f, "after the move", "!"+farm.VIP4)
	if a := f.Status().Addresses[0]; a.State != status.AddressMissing || !strings.Contains(a.Error, scenario.LeaveAddresses) {
		t.Errorf("%+v", a)
	}

	for _, name := range []string{"pacemakerd", "heartbeat", "keepalived"} {
		program := f.Path(name)
		f.Host.Run("cp", "/bin/sleep", program)
		f.Host.Start(program, "1000")
	}
	out, _ := f.Try("doctor", "-c", f.Config())
	if out = strings.Join(strings.Fields(out), " "); strings.Count(out, scenario.LeaveAddresses) != 3 || !strings.Contains(out, "Pacemaker") {
		t.Errorf("doctor:\n%s", out)
	}
	scenario.EndDirector(f, syscall.SIGTERM)
	f.LaunchReady()
	wantAddresses(f, "after a restart", farm.VIP4)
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
	one := farm.New(t, 0)
	two := one.WithDirector(one.Host)
	const a, b, c = "192.168.0.201", "192.168.0.202", "192.168.0.203"
	routed := func(when string, last int, want int) {
		t.Helper()
		out := one.Host.Run("sh", "-c", "ip route; ip rule")
		if strings.Count(out, fmt.Sprintf("10.%d.0.0/16", last))+strings.Count(out, fmt.Sprintf("from 192.168.0.%d ", last)) != want {
			t.Fatalf("%s: want %d routes and rules for %d:\n%s", when, want, last, out)
		}
	}
	one.StartReady(addressesFile(201))
	two.StartReady(addressesFile(202, 203))
	two.Reload(addressesFile(202))
	wantAddresses(one, "after a reload", a, b, "!"+c)
	routed("after a reload", 203, 0)
	for _, f := range []*farm.Farm{one, two} {
		if s := f.Status().Addresses[0]; s.State != status.AddressAdded || s.Repaired > 0 || s.Error != "" {
			t.Errorf("%+v", s)
		}
	}

	one.Proc.Kill()
	scenario.EndDirector(two, syscall.SIGTERM)
	two.Must("clean", "--state-dir", two.StateDir())
	two.Dir = t.TempDir()
	two.StartReady(addressesFile(202))
	wantAddresses(one, "beside a killed director", a, b)
	routed("beside a killed director", 201, 2)

	one.StartReady(addressesFile(203, 202))
	wantAddresses(one, "with another file", "!"+a, b, c)
	scenario.EndDirector(one, syscall.SIGTERM)
	wantAddresses(one, "after the stop of the second one with this address", b, "!"+c)
	if s := two.Status().Addresses[0]; s.Repaired > 0 {
		t.Errorf("%+v", s)
	}
	one.LaunchReady()
	scenario.EndDirector(two, syscall.SIGTERM)
	wantAddresses(one, "after the stop of the first one with this address", b, c)
}

// TestAddressesOfOlderRelease: a release without the record of addresses has left some.
func TestAddressesOfOlderRelease(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	body := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	f.StartReady(addressesFile(201) + body)
	scenario.EndDirector(f, syscall.SIGUSR2)
	if err := os.Remove(filepath.Join(f.Dir, "state", "addresses.json")); err != nil {
		t.Fatal(err)
	}
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(100*time.Millisecond))
	f.StartReady(body)
	wantAddresses(f, "after the upgrade", farm.VIP4, "!192.168.0.201")
	scenario.NoneFailed(t, load.Stop())
	scenario.EndDirector(f, syscall.SIGTERM)
	wantAddresses(f, "after the stop", "!"+farm.VIP4)
}
