package udpsockets

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) { lab.Suite{Contained: true}.Main(m) }

func TestReadList(t *testing.T) {
	const list = ` sl local_address rem_address st tx_queue rx_queue tr tm->when retrnsmt uid timeout inode ref pointer drops
 76: 0100007F:0035 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 4710 2 0000000000000000 0
 77: 0251FFEF:C350 00000000:0000 07 00000000:00000100 00:00000000 00000000 12 0 4711 2 0000000000000000 30
 78: 0100007F:0400 0151FFEF:C351 01 00000200:00000000 00:00000000 00000000 0 0 4712 2 0000000000000000 0
`
	const want = "[{239.255.81.2:50000 0.0.0.0:0 12 4711 256 30} {127.0.0.1:1024 239.255.81.1:50001 0 4712 0 0}]"
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"net/udp": {Data: []byte(list)}}); err != nil {
		t.Fatal(err)
	}
	if got, err := readList(dir); err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v", got, err)
	}
}

// TestBothSourcesAgree has a receiver that overflows, its sender, and another socket.
func TestBothSourcesAgree(t *testing.T) {
	h := lab.New(t).Host("director", "192.0.2.1/24")
	h.Run("ip", "route", "add", "224.0.0.0/4", "dev", "eth0")
	group := netip.MustParseAddrPort("224.0.0.1:5000") // each interface has joined it
	var asked, listed []Socket
	err := h.Do(func() error {
		open := func(attach func(int, unix.Sockaddr) error, a netip.AddrPort) int {
			fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
			if err := errors.Join(err, attach(fd, &unix.SockaddrInet4{Addr: a.Addr().As4(), Port: int(a.Port())})); err != nil {
				t.Error(err)
			}
			t.Cleanup(func() { unix.Close(fd) })
			return fd
		}
		open(unix.Bind, netip.MustParseAddrPort("192.0.2.1:53"))
		_ = unix.Fchown(open(unix.Bind, group), 12, 0)
		sender := open(unix.Connect, group)
		for range 500 {
			_, _ = unix.Write(sender, make([]byte, 1000))
		}
		time.Sleep(time.Second) // a kernel thread may deliver the last packets; the lab's clock waits for it
		var err error
		if listed, err = readList("/proc/thread-self"); err == nil {
			asked, err = askKernel()
		}
		return err
	})
	overflows := func(s Socket) bool { return s.Local == group && s.UID == 12 && s.Queued > 0 && s.Drops > 0 }
	if err != nil || len(asked) != 2 || !slices.Equal(asked, listed) || !slices.ContainsFunc(asked, overflows) {
		t.Errorf("sock_diag has %v, the file %v; %v", asked, listed, err)
	}
}
