package releases

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The forms of a virtual service's address.
const (
	onePort     = `address = "192.0.2.10:80"`
	markedPorts = "address = \"192.0.2.10:80,443\"\nfwmark = 1"
)

// TestStoredLeavingServer: a real server has asked a release for a drain, and has stopped.
// It stays excused until the stored time.
func TestStoredLeavingServer(t *testing.T) {
	write := func(c *farm.Cluster, release string) { letServerLeave(c, release, onePort) }
	withStored(t, "0.14", write, func(c *farm.Cluster, _ string) { expectLeaving(c, leavingFile(onePort)) })
}

// TestStoredMarkedService: the same with address beside fwmark, and with a hold. The release has then refused a file,
// so only its accepted one has the virtual service.
func TestStoredMarkedService(t *testing.T) {
	write := func(c *farm.Cluster, release string) {
		d := c.Directors[0]
		letServerLeave(c, release, markedPorts)
		d.Must("drain", "192.0.2.13", "--virtual", "web", "--reason", "repair", "--wait")
		d.HangUp(noHTTP + refused)
		lab.Eventually(c.T, "the file is refused", func() bool {
			return strings.Contains(d.Proc.Output(), "reload refused")
		})
		d.StopWith(syscall.SIGTERM, stopLimit)
	}
	withStored(t, "0.14", write, func(c *farm.Cluster, _ string) {
		expectLeaving(c, refused)
		expectReals(c.Directors[0], map[string]string{
			"web 192.0.2.11:0": "weight 0",
			"web 192.0.2.12:0": "weight 1",
			"web 192.0.2.13:0": "weight 0, drain for repair",
		})
		for _, url := range []string{"http://192.0.2.10:80/", "http://192.0.2.10:443/"} {
			if got, err := c.Client.Get(url, time.Second); !strings.Contains(got, "web12") {
				c.T.Errorf("%s: got %q, %v; want web12", url, got, err)
			}
		}
	})
}

func leavingFile(address string) string {
	return fmt.Sprintf(`[[virtual]]
name = "web"
%s
real = ["192.0.2.11", "192.0.2.12", "192.0.2.13"]
check = { type = "http", request = "/", interval = "1s", drain_status = 410 }
`, address)
}

// addWebServers adds the real servers of leavingFile, and returns the programs of the first one.
func addWebServers(c *farm.Cluster) (first []*lab.Web) {
	for n := 11; n <= 13; n++ {
		h := c.Net.Host(fmt.Sprint("web", n), fmt.Sprintf("192.0.2.%d/24", n))
		farm.SetUpNodeByHand(h, "192.0.2.10")
		programs := []*lab.Web{h.Web(":80", h.Name), h.Web(":443", h.Name)}
		if first == nil {
			first = programs
		}
	}
	return first
}

func letServerLeave(c *farm.Cluster, release, address string) {
	leaver := addWebServers(c)[0]
	start(c.Directors[0], release, leavingFile(address))
	leaver.Page("/", http.StatusGone, "")
	time.Sleep(5 * time.Second)
}

func expectLeaving(c *farm.Cluster, file string) {
	d := c.Directors[0]
	var stored struct{ Until map[string]time.Time }
	text := farm.ReadFile(c.T, filepath.Join(d.StateDir(), "drain-status.json"))
	if err := json.Unmarshal([]byte(text), &stored); err != nil || len(stored.Until) != 1 {
		c.T.Fatalf("want one drain in the release's file: %v\n%s", err, text)
	}
	for _, program := range addWebServers(c) {
		program.Close()
	}
	start(d, thisTree, file)
	r := d.Status().Virtuals[0].Reals[0]
	for _, want := range stored.Until {
		if got := r.DrainStatusUntil; got == nil || !got.Equal(want) {
			c.T.Errorf("the drain ends at %v, want %v", got, want)
		}
	}
	if r.State != status.StateUp || r.Weight != 0 {
		c.T.Errorf("the server is %s with weight %d, want up with 0", r.State, r.Weight)
	}
}
