package addresses

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// announced returns the address of a gratuitous ARP request or an unsolicited neighbor advertisement.
func announced(f []byte) (a netip.Addr) {
	switch {
	case len(f) >= 42 && f[12] == 8 && f[13] == 6 && f[21] == 1 && slices.Equal(f[28:32], f[38:42]):
		a, _ = netip.AddrFromSlice(f[28:32])
	case len(f) >= 78 && f[12] == 0x86 && f[54] == 136 && f[38] == 0xff:
		a, _ = netip.AddrFromSlice(f[62:78])
	}
	return a
}

// captureAnnouncements records the announcements from mac until the result is called. Unlike a lab.Capture, it has room for
// all of them, and the times are the kernel's: this process may get to read them much later.
func captureAnnouncements(t *testing.T, h *lab.Host, mac net.HardwareAddr) (stop func() []lab.Frame) {
	t.Helper()
	var fd int
	if err := h.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(host.NetworkOrder(unix.ETH_P_ALL)))
		return cmp.Or(err, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 1<<24),
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS_NEW, 1))
	}); err != nil {
		t.Fatal(err)
	}
	return func() (frames []lab.Frame) {
		defer unix.Close(fd)
		for {
			f, control := make([]byte, 100), make([]byte, unix.CmsgSpace(16))
			n, _, _, _, err := unix.Recvmsg(fd, f, control, 0)
			if err != nil {
				return frames
			}
			if stamp := control[unix.CmsgLen(0):]; slices.Equal(f[6:12], mac) && announced(f[:n]).IsValid() {
				at := time.Unix(int64(binary.NativeEndian.Uint64(stamp)), int64(binary.NativeEndian.Uint64(stamp[8:])))
				frames = append(frames, lab.Frame{Time: at, Data: f})
			}
		}
	}
}

// firstRemoval returns a channel that receives when the host's kernel next removes an address.
func firstRemoval(t *testing.T, h *lab.Host) <-chan time.Time {
	t.Helper()
	updates, removed, done := make(chan netlink.AddrUpdate, 100), make(chan time.Time, 1), make(chan struct{})
	options := netlink.AddrSubscribeOptions{ReceiveBufferSize: 1 << 24, ReceiveBufferForceSize: true}
	if err := h.Do(func() error { return netlink.AddrSubscribeWithOptions(updates, done, options) }); err != nil {
		t.Fatal(err)
	}
	go func() {
		for u := range updates {
			if !u.NewAddr {
				removed <- time.Now()
				break
			}
		}
		close(done)
		for range updates {
		}
	}()
	return removed
}

// TestManyAddresses moves 1,000 VIPs in each planned way. The new director announces all of them
// before it repeats one, and before the old director removes one. No client finds an address unanswered.
func TestManyAddresses(t *testing.T) {
	var vips []string
	for i := range 500 {
		vips = append(vips, fmt.Sprintf("10.20.%d.%d", i/250, i%250+1), fmt.Sprintf("fd00:20::%x", i+1))
	}
	// All hosts share one queue for arriving frames, which the bridges' copies of the announcements would overflow.
	if err := host.Sysctl("net/core/netdev_max_backlog").Set(host.ProcSys, "100000"); err != nil {
		t.Fatal(err)
	}
	r := newRack(t)
	one, two := r.Directors[0], r.Directors[1]
	r.Client.Run("sh", "-ec", "ip route add 10.20.0.0/16 dev eth0; ip route add fd00:20::/64 dev eth0")
	track := filepath.Join(t.TempDir(), "track")
	setTrack := func(value string) {
		farm.WriteFile(t, track, value, 0o644)
	}
	setTrack("0")
	const keys = standardProfile + "[cluster.sync]\nenabled = false\n"
	first := withVIPs(r.Cluster, 0, "preempt = true\npreempt_delay = \"1s\"\n"+keys, vips...)
	one.Start(first)
	lab.Eventually(t, "loadb1 is active", func() bool { return strings.Contains(one.Proc.Output(), "VIPs added") })
	two.Start(withVIPs(r.Cluster, 1, fmt.Sprintf("%s[[cluster.track]]\nfile = %q", keys, track), vips...))
	lab.Eventually(t, "loadb2 is a standby", func() bool { return strings.Contains(two.Proc.Output(), "to=standby") })

	move := func(what string, from, to *farm.Director, do func()) {
		t.Helper()
		var loads []*lab.Load
		for _, i := range []int{0, 1, len(vips) - 2, len(vips) - 1} {
			loads = append(loads, r.Client.Load(urlOf(vips[i]), lab.Every(40*time.Millisecond), lab.ServedByDirectors()))
		}
		capture := captureAnnouncements(t, r.Client, to.Host.MAC())
		time.Sleep(200 * time.Millisecond)
		removal, began := firstRemoval(t, from.Host), time.Now()
		do()
		var removed time.Time
		select {
		case removed = <-removal:
		case <-time.After(scenario.SettleLimit):
			t.Fatalf("%s: %s keeps its addresses", what, from.Name)
		}
		time.Sleep(time.Second)
		for _, l := range loads {
			served := l.Stop()
			if served.Servers[from.Name].Count == 0 || served.Servers[to.Name].Count == 0 {
				t.Errorf("%s: want answers from both directors: %v", what, served)
			}
			scenario.NoneFailed(t, served)
		}
		frames, seen := capture(), make(map[netip.Addr]bool)
		frames = frames[:min(len(frames), len(vips))]
		for _, f := range frames {
			seen[announced(f.Data)] = true
		}
		if len(seen) != len(vips) {
			t.Fatalf("%s: the first %d announcements are for %d addresses", what, len(frames), len(seen))
		}
		last := frames[len(frames)-1].Time
		t.Logf("%s: announced from %v to %v, first removal after %v", what, frames[0].Time.Sub(began), last.Sub(began), removed.Sub(began))
		if !last.Before(removed) {
			t.Errorf("%s: an address was removed %v before the last one was announced", what, last.Sub(removed))
		}
	}
	move("SIGTERM", one, two, one.Stop)
	move("preempt", two, one, func() { one.Start(first) })
	move("failover", one, two, func() {
		scenario.Says(t, two.WantExit(0, "failover"), "held the VIPs all the time")
	})
	move("hard fault", two, one, func() { setTrack("254") })
	for _, l := range r.Directors {
		if out := l.Proc.Output(); strings.Contains(out, "failed, retrying") || strings.Contains(out, "is slow") {
			t.Errorf("%s has logged a failure", l.Name)
		}
	}
}
