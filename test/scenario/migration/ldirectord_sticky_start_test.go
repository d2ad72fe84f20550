package migration

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const cfStickyHash = `quiescent=no
virtual=192.168.0.105:7
	real=192.168.0.101:7 gate
	real=192.168.0.102:7 gate
	scheduler=sh
	persistent=600
	protocol=tcp
	service=http
	checkport=81
	request="health"
	receive="ok"
`

// With sh, clients find their sessions again on another director, which starts with an empty table. Persistence would
// keep a client on the wrong server if it got one while its own still had no verdict.
func TestLdirectordStartKeepsStickyClients(t *testing.T) {
	const (
		fast = "-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1"
		slow = "-a -t 192.168.0.105:7 -r 192.168.0.102:7 -g -w 1"
	)
	former := newStickyFarm(t)
	former.want(0, "ldirectord start")
	former.AwaitTable(fast, slow)
	want := former.servers()
	if got := slices.Compact(slices.Sorted(slices.Values(want))); !slices.Equal(got, []string{"web1", "web2"}) {
		t.Fatalf("the clients got %q, want both real servers", want)
	}

	// A cluster manager adds the VIP when the command has returned. From then on, no client may be refused.
	t.Run("clients come right after the start", func(t *testing.T) {
		f := newStickyFarm(t)
		f.want(0, "ldirectord start")
		if diff := cmp.Diff(want, f.servers()); diff != "" {
			t.Errorf("servers of the clients (-want +got):\n%s", diff)
		}
	})

	// These clients may be refused, but must not stay on another server.
	t.Run("clients come during the start", func(t *testing.T) {
		f := newStickyFarm(t)
		start := f.Host.Start(f.ours, "start")
		lab.Eventually(t, "only the fast server has a weight", func() bool {
			return farm.HasLines(farm.ReadTable(t, f.Host), fast, "!"+slow)
		})
		f.servers()
		if err := start.Wait(time.Minute); err != nil {
			t.Fatalf("start: %v\n%s", err, start.Output())
		}
		f.AwaitTable(fast, slow)
		if diff := cmp.Diff(want, f.servers()); diff != "" {
			t.Errorf("servers of the clients (-want +got):\n%s", diff)
		}
	})
}

// stickyFarm has cfStickyHash, two healthy real servers of which the second passes its check late, and several clients.
type stickyFarm struct {
	*ldFarm
	clients []string // addresses on the client's host
}

func newStickyFarm(t *testing.T) stickyFarm {
	t.Helper()
	f := stickyFarm{ldFarm: newLdFarm(t)}
	f.put(defaultCF, cfStickyHash)
	// The slow check ends after the second that any start may wait, and before its server loses its place in the hash.
	for i, delay := range []time.Duration{200 * time.Millisecond, 1400 * time.Millisecond} {
		f.Nodes[i].Echo("tcp", ":7", f.Nodes[i].Name)
		serveSlowHealthPage(t, f.Nodes[i], delay)
	}
	for i := range 8 {
		f.clients = append(f.clients, fmt.Sprint("192.168.0.", 130+i))
		f.Client.AddAddr("eth0", f.clients[i]+"/24")
	}
	return f
}

// servers connects once from each client, and returns the results of echoServerOf.
func (f stickyFarm) servers() (names []string) {
	for _, client := range f.clients {
		names = append(names, echoServerOf(f.Client, client))
	}
	return names
}

// serveSlowHealthPage answers each request on port 81 with "ok" after a delay.
func serveSlowHealthPage(t *testing.T, h *lab.Host, delay time.Duration) {
	t.Helper()
	l, err := h.Listen("tcp", ":81")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(delay)
		_, _ = io.WriteString(w, "ok\n")
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
}

// echoServerOf returns the name of the echo server that a source address reaches through the VIP, or the error's text.
func echoServerOf(h *lab.Host, source string) string {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}, Timeout: 500 * time.Millisecond}
	var conn net.Conn
	err := h.Do(func() (err error) {
		conn, err = dialer.Dial("tcp", farm.VIP4+":7")
		return err
	})
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(conn, "hello\n") // the read fails, too
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return err.Error()
	}
	name, _, _ := strings.Cut(line, " ")
	return name
}
