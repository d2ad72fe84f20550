package vip

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// TestContract holds the fake kernel and the real one to the same rules. The
// real one is that of a network namespace of its own, in which the test binary
// is started once more; only its loopback is needed.
func TestContract(t *testing.T) {
	if os.Getenv("VIP_TEST_NETNS") != "" {
		lo, err := netlink.LinkByName("lo")
		if err == nil {
			err = netlink.LinkSetUp(lo)
		}
		if err != nil {
			t.Fatal(err)
		}
		k := &linux{}
		defer k.Close()
		renewalsAreNoEvents(t, k)
		onlyDefaultRoutesAreEvents(t, lo)
		contract(t, k)
		announcedAddressesGetPackets(t, k)
		return
	}
	t.Run("fake", func(t *testing.T) {
		contract(t, newFake(Link{Name: "lo", Index: 1, Loopback: true, Up: true, Carrier: true}))
	})
	t.Run("kernel", func(t *testing.T) {
		cmd := exec.Command(os.Args[0], "-test.run=^TestContract$", "-test.v")
		cmd.Env = append(os.Environ(), "VIP_TEST_NETNS=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
		if os.Getuid() != 0 {
			if on, _ := os.ReadFile("/proc/sys/kernel/apparmor_restrict_unprivileged_userns"); string(on) == "1\n" {
				t.Skip("Ubuntu's AppArmor gives this user no rights in a namespace; run this test as root")
			}
			cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
			cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
			cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
		}
		out, err := cmd.CombinedOutput()
		var exit *exec.ExitError
		switch {
		case errors.As(err, &exit):
			t.Errorf("in the namespace:\n%s", out)
		case err != nil && os.Getenv("REQUIRE_KERNEL") == "":
			t.Skipf("no network namespace for this user: %v", err)
		case err != nil:
			t.Errorf("no network namespace: %v", err)
		default:
			t.Logf("%s", out)
		}
	})
}

func contract(t *testing.T, k system) {
	p := netip.MustParsePrefix
	do := func(s Step, want error) {
		t.Helper()
		if err := k.Do(s); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", s, err, want)
		}
	}
	held := func() (out []Held) {
		t.Helper()
		f, err := k.Read()
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range f.Held {
			if !h.Addr.Addr().IsLoopback() {
				out = append(out, h)
			}
		}
		slices.SortFunc(out, func(a, b Held) int { return strings.Compare(a.Addr.String(), b.Addr.String()) })
		return out
	}
	want := func(what string, want ...Held) {
		t.Helper()
		if diff := cmp.Diff(want, held(), cmp.Comparer(func(a, b netip.Prefix) bool { return a == b })); diff != "" {
			t.Errorf("%s (-want +got):\n%s", what, diff)
		}
	}
	ours := func(addr string, seconds uint32, secondary bool) Held {
		return Held{Addr: p(addr), Interface: "lo", Managed: true, Loopback: true, Secondary: secondary, Seconds: seconds}
	}

	events := worker.NewSignal()
	if _, fake := k.(*fakeKernel); !fake {
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- k.Watch(ctx, events.Set) }()
		defer func() {
			cancel()
			if err := <-ended; err != nil {
				t.Errorf("Watch: %v", err)
			}
		}()
		await(t, events)
	}

	for _, a := range []string{"192.0.2.10/32", "2001:db8::10/128"} {
		do(Step{Op: Add, Addr: p(a), Interface: "lo", Seconds: NoExpiry}, nil)
		if _, fake := k.(*fakeKernel); !fake {
			await(t, events)
		}
		want("added", ours(a, NoExpiry, false))
		do(Step{Op: Add, Addr: p(a), Interface: "lo", Seconds: NoExpiry}, errExist)
		do(Step{Op: Change, Addr: p(a), Interface: "lo", Seconds: 100}, nil)
		if got := held()[0]; got.Seconds < 98 || got.Seconds > 100 || !got.Managed {
			t.Errorf("given a lifetime: %+v", got)
		}
		do(Step{Op: Change, Addr: p(a), Interface: "lo", Seconds: NoExpiry}, nil)
		want("made to stay", ours(a, NoExpiry, false))
		do(Step{Op: Delete, Addr: p(a), Interface: "lo"}, nil)
		want("deleted")
		do(Step{Op: Delete, Addr: p(a), Interface: "lo"}, errNotFound)
		if err := k.Do(Step{Op: Add, Addr: p(a), Interface: "eth9", Seconds: NoExpiry}); err == nil || err.Error() != "there is no interface eth9" {
			t.Errorf("add to a missing interface: %v", err)
		}
		do(Step{Op: Delete, Addr: p(a), Interface: "eth9"}, errNotFound)
	}

	// Two prefixes of one address: IPv4 has both, IPv6 one.
	do(Step{Op: Add, Addr: p("192.0.2.10/24"), Interface: "lo", Seconds: NoExpiry}, nil)
	do(Step{Op: Add, Addr: p("192.0.2.10/32"), Interface: "lo", Seconds: NoExpiry}, nil)
	do(Step{Op: Add, Addr: p("2001:db8::10/64"), Interface: "lo", Seconds: NoExpiry}, nil)
	do(Step{Op: Add, Addr: p("2001:db8::10/128"), Interface: "lo", Seconds: NoExpiry}, errExist)
	do(Step{Op: Delete, Addr: p("192.0.2.10/32"), Interface: "lo"}, nil)
	do(Step{Op: Delete, Addr: p("2001:db8::10/64"), Interface: "lo"}, nil)
	want("two prefixes", ours("192.0.2.10/24", NoExpiry, false))

	// Secondary addresses leave with the primary one unless promoted.
	if _, fake := k.(*fakeKernel); !fake {
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/all/promote_secondaries", []byte("0"), 0); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/lo/promote_secondaries", []byte("0"), 0); err != nil {
			t.Fatal(err)
		}
	}
	do(Step{Op: Add, Addr: p("192.0.2.11/24"), Interface: "lo", Seconds: NoExpiry}, nil)
	want("secondary", ours("192.0.2.10/24", NoExpiry, false), ours("192.0.2.11/24", NoExpiry, true))
	do(Step{Op: Delete, Addr: p("192.0.2.10/24"), Interface: "lo"}, nil)
	want("all gone with the first")
	do(Step{Op: Add, Addr: p("192.0.2.10/24"), Interface: "lo", Seconds: NoExpiry}, nil)
	do(Step{Op: Add, Addr: p("192.0.2.11/24"), Interface: "lo", Seconds: NoExpiry}, nil)
	do(Step{Op: Promote, Addr: p("192.0.2.10/24"), Interface: "lo"}, nil)
	do(Step{Op: Delete, Addr: p("192.0.2.10/24"), Interface: "lo"}, nil)
	want("promoted", ours("192.0.2.11/24", NoExpiry, false))
	do(Step{Op: Delete, Addr: p("192.0.2.11/24"), Interface: "lo"}, nil)

	// A lifetime ends by itself, about then.
	do(Step{Op: Add, Addr: p("192.0.2.10/32"), Interface: "lo", Seconds: 1}, nil)
	do(Step{Op: Add, Addr: p("2001:db8::10/128"), Interface: "lo", Seconds: 1}, nil)
	deadline := time.Now().Add(5 * time.Second)
	for len(held()) > 0 && time.Now().Before(deadline) {
		time.Sleep(50 * time.Millisecond)
	}
	want("expired")

	contractProbe(t, k)
}

// contractProbe asks from one end of a cable for what the other end has.
func contractProbe(t *testing.T, k system) {
	v4, v6 := netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("2001:db8:1::1")
	link, holder := eth(2, "ask0"), [6]byte{2, 1}
	if fake, ok := k.(*fakeKernel); ok {
		fake.others = map[netip.Addr][][6]byte{v4: {holder}, v6: {holder}}
	} else {
		link, holder = cable(t, k, "203.0.113.1/24", "2001:db8:1::1/64")
	}
	for _, a := range []netip.Addr{v4, v6} {
		began := time.Now()
		got, err := k.Probe(t.Context(), link, []netip.Addr{a, a.Next()}, false)
		if want := (Announcement{link.Name, a, holder}); err != nil || len(slices.Compact(got)) != 1 || got[0] != want {
			t.Errorf("Probe(%s) = %v, %v; want %v", a, got, err, want)
		}
		t.Logf("Probe(%s) took %s", a, time.Since(began))
		if d := time.Since(began); d < 150*time.Millisecond || d > time.Second {
			t.Errorf("Probe(%s) took %s", a, d)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got, err := k.Probe(ctx, link, []netip.Addr{v4}, false); err != nil || len(got) > 0 {
		t.Errorf("a cancelled Probe has waited for answers: %v, %v", got, err)
	}
}

// announcedAddressesGetPackets uses the cable of contractProbe. The kernel adds the route to a new IPv6 address a little later.
func announcedAddressesGetPackets(t *testing.T, k *linux) {
	k.patience = time.Minute // the machine may be busy
	f, _ := k.Read()
	link, _ := f.Link("ask0")
	early := 0
	for addr, n := netip.MustParseAddr("2001:db8:2::1"), 0; n < 200; addr, n = addr.Next(), n+1 {
		err := k.Do(Step{Op: Add, Addr: netip.PrefixFrom(addr, 128), Interface: link.Name, Seconds: 100})
		if err = errors.Join(err, k.Announce(link, addr)); err != nil {
			t.Fatal(err)
		}
		if routes, err := netlink.RouteGet(addr.AsSlice()); err != nil || routes[0].Type != unix.RTN_LOCAL {
			early++
		}
	}
	if early > 0 {
		t.Errorf("%d of 200 addresses were announced before the kernel accepted their packets", early)
	}
}

// cable makes a cable between two interfaces, gives one end the addresses and
// returns the other end and the MAC of the first.
func cable(t *testing.T, k system, addrs ...string) (ask Link, holder [6]byte) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "ask0"}, PeerName: "hold0"}))
	for _, name := range []string{"ask0", "hold0"} {
		l, err := netlink.LinkByName(name)
		must(err)
		must(netlink.LinkSetUp(l))
		if name == "ask0" {
			continue
		}
		for _, a := range addrs {
			addr, err := netlink.ParseAddr(a)
			must(err)
			addr.Flags = unix.IFA_F_NODAD
			must(netlink.AddrAdd(l, addr))
		}
	}
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		f, err := k.Read()
		must(err)
		a, _ := f.Link("ask0")
		h, _ := f.Link("hold0")
		if a.Carrier && h.Carrier {
			return a, h.MAC
		}
	}
	t.Fatal("the cable has no carrier")
	return Link{}, [6]byte{}
}

func renewalsAreNoEvents(t *testing.T, k system) {
	events := worker.NewSignal()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { _ = k.Watch(ctx, events.Set) }()
	await(t, events)
	for _, op := range []Op{Add, Change, Delete} {
		if err := k.Do(Step{Op: op, Addr: netip.MustParsePrefix("192.0.2.9/32"), Interface: "lo", Seconds: 100}); err != nil {
			t.Fatal(err)
		}
		if op != Change {
			await(t, events)
		}
		time.Sleep(50 * time.Millisecond) // the kernel's times of an address have steps of 10 ms
		if len(events) > 0 {
			t.Errorf("an unexpected event after %v", op)
		}
	}
}

func onlyDefaultRoutesAreEvents(t *testing.T, lo netlink.Link) {
	events := worker.NewSignal()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { _ = Watch(ctx, events.Set) }()
	await(t, events)
	for prefix, event := range map[string]bool{"0.0.0.0/0": true, "192.0.2.0/24": false, "::/0": true, "2001:db8::/32": false} {
		to, _ := netlink.ParseIPNet(prefix)
		for _, change := range []func(*netlink.Route) error{netlink.RouteAdd, netlink.RouteDel} {
			if err := change(&netlink.Route{LinkIndex: lo.Attrs().Index, Dst: to}); err != nil {
				t.Fatal(prefix, err)
			}
			if event {
				await(t, events)
			}
			time.Sleep(20 * time.Millisecond)
			if len(events) > 0 {
				t.Errorf("an unexpected event for %s", prefix)
			}
		}
	}
}

func await(t *testing.T, events <-chan struct{}) {
	t.Helper()
	select {
	case <-events:
	case <-time.After(5 * time.Second):
		t.Error("no event of the change")
	}
}
