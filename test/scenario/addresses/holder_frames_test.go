package addresses

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const holderHead = "\x88\xb5ipvsd\x02" // the EtherType, and the beginning of an answer

// repeatFrames sends Ethernet frames from a host until the test ends, the next one every 5 ms.
func repeatFrames(t *testing.T, h *lab.Host, frames ...[]byte) {
	t.Helper()
	var fd int
	var link *net.Interface
	if err := h.Do(func() (err error) {
		if link, err = net.InterfaceByName("eth0"); err == nil {
			fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		defer unix.Close(fd)
		for i := 0; t.Context().Err() == nil; i++ {
			if err := unix.Sendto(fd, frames[i%len(frames)], 0, &unix.SockaddrLinklayer{Ifindex: link.Index}); err != nil {
				t.Error(err)
				return
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	t.Cleanup(sending.Wait)
}

// cutMessages drops the messages of the first director, and waits until the second one has its confirmation.
func (r *rack) cutMessages() {
	r.T.Helper()
	r.Directors[0].Host.Run("iptables", "-I", "OUTPUT", "-d", "192.168.0.112", "-j", "DROP")
	lab.Within(r.T, 6*time.Second, "loadb1 confirms", func() bool {
		return strings.Contains(r.Directors[1].Group("default").Waits, "it confirms")
	})
}

// TestFalseHolderFrames has a third machine that keeps sending answers for a director that dies. They don't delay the takeover.
func TestFalseHolderFrames(t *testing.T) {
	at, addr := scenario.Place{Addr: farm.VIP4, Ifname: "eth0"}, netip.MustParseAddr(farm.VIP4).As16()
	unsigned := func(from net.HardwareAddr) [][]byte {
		return [][]byte{slices.Concat(slices.Repeat([]byte{0xff}, 6), from, []byte(holderHead), addr[:], []byte{0, 10})}
	}
	for name, frames := range map[string]func(*rack) [][]byte{
		"unsigned":                func(r *rack) [][]byte { return unsigned(r.bystander.MAC()) },
		"with the director's MAC": func(r *rack) [][]byte { return unsigned(r.Directors[0].Host.MAC()) },
		"replayed": func(r *rack) (frames [][]byte) {
			answers := r.Directors[1].Host.Capture(func(f []byte) bool { return strings.HasPrefix(string(f[12:]), holderHead) })
			r.cutMessages()
			for _, f := range slices.Backward(answers.Stop()) {
				copy(f.Data[6:], r.bystander.MAC())
				frames = append(frames, f.Data)
			}
			return frames
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRack(t)
			r.start("standard", farm.VIP4)
			repeatFrames(t, r.bystander, frames(r)...)
			r.die()
			lab.Within(t, 500*time.Millisecond, "loadb2 holds the address", func() bool { return at.IsOn(r.Directors[1]) })
			r.awaitSecondServes(farm.VIP4)
		})
	}
}

// TestHolderFramesAndKeys: confirmations count after a key rotation. A director that restarts with a wrong key can't confirm, and
// still keeps its VIP.
func TestHolderFramesAndKeys(t *testing.T) {
	r := newRack(t)
	r.start("standard", farm.VIP4)
	one, two := r.Directors[0], r.Directors[1]
	load := r.Client.Load(urlOf(farm.VIP4), lab.Every(200*time.Millisecond))
	one.WantExit(0, "cluster", "rotate")
	r.cutMessages()

	one.Host.Run("iptables", "-F")
	r.AwaitHolder("loadb1")
	one.StopWith(unix.SIGUSR2, 10*time.Second)
	farm.WriteFile(t, r.Key, gossip.GenerateKey()+"\n", 0o600)
	one.Launch()
	time.Sleep(5 * time.Second)
	scenario.WithinBudget(t, "different keys", []*lab.Host{one.Host, two.Host}, func() { time.Sleep(10 * time.Second) })
	if !one.HoldsVIP() || strings.Contains(two.Proc.Output(), "VIP changed on an interface") {
		t.Errorf("loadb1 has the VIP: %v; loadb2: %+v", one.HoldsVIP(), two.Group("default"))
	}
	scenario.NoneFailed(t, load.Stop())
}
