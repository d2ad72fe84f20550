package releases

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

func keyFile(t *testing.T) string {
	t.Helper()
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(gossip.GenerateKey()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return key
}

func (d *director) hasVIP() bool {
	return slices.Contains(d.Addrs("eth0"), netip.MustParsePrefix("192.0.2.10/32"))
}

// waits returns why the director doesn't take over. It starts no process, which would compete with the directors for the
// lab's one processor: after three late confirmations a standby assumes packet loss, and takes 2 s for a takeover.
func (d *director) waits() string {
	st, err := api.NewClient(filepath.Join(d.dir, "socket")).Status(d.t.Context())
	if err != nil || st.Cluster == nil {
		return ""
	}
	return st.Cluster.Groups[0].Waits
}

// TestHolderFramesWithRelease has a cluster of this tree and a release, whose holder frames are signed or not. The standby
// accepts the confirmations of the active director while its messages are lost, and takes over when it dies.
func TestHolderFramesWithRelease(t *testing.T) {
	var pairs [][2]string
	for _, release := range builds.Since("0.3") {
		pairs = append(pairs, [2]string{release, thisTree}, [2]string{thisTree, release})
	}
	for _, pair := range pairs {
		t.Run(pair[0]+" is active beside "+pair[1], func(t *testing.T) {
			net, key := lab.New(t), keyFile(t)
			client := net.Host("client", "192.0.2.254/24")
			start := func(i int) (*director, *lab.Proc) {
				d := &director{Host: net.Host(fmt.Sprint("lb", i), fmt.Sprintf("192.0.2.%d/24", i)), t: t, dir: t.TempDir()}
				d.Web(":80", d.Name)
				return d, d.start(pair[i-1], fmt.Sprintf(`[cluster]
name = "lb%d"
listen = "192.0.2.%[1]d:7946"
join = ["192.0.2.1:7946", "192.0.2.2:7946"]
key_file = %q
interface = "eth0"
witnesses = ["192.0.2.254"]
[[vip]]
address = "192.0.2.10"
`, i, key))
			}
			active, process := start(1)
			lab.Eventually(t, "lb1 has the VIP", active.hasVIP)
			standby, _ := start(2)

			active.Run("iptables", "-I", "OUTPUT", "-d", "192.0.2.2", "-j", "DROP")
			time.Sleep(6 * time.Second)
			if why := standby.waits(); standby.hasVIP() || !strings.Contains(why, "it confirms") {
				t.Fatalf("lb2 has the VIP: %v; it waits because: %s", standby.hasVIP(), why)
			}
			if got, err := client.Get("http://192.0.2.10/", time.Second); !strings.Contains(got, "lb1") {
				t.Errorf("got %q, %v; want lb1", got, err)
			}
			active.Cut()
			process.Kill()
			lab.Within(t, time.Second, "lb2 has the VIP", standby.hasVIP)
			// A director has the address just before it announces it, so the first try can be lost.
			lab.Within(t, time.Second, "lb2 serves the VIP", func() bool {
				got, _ := client.Get("http://192.0.2.10/", 200*time.Millisecond)
				return strings.Contains(got, "lb2")
			})
		})
	}
}
