package releases

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestWriterAndAcceptedFileOfRelease: a release has chosen the second server as the writer, and has refused a file.
func TestWriterAndAcceptedFileOfRelease(t *testing.T) {
	withPrevious(t, chooseWriterAndRefuseFile, expectWriterAndAcceptedFile)
}

func TestStoredWriterAndAcceptedFile(t *testing.T) {
	withStored(t, "0.5", chooseWriterAndRefuseFile, expectWriterAndAcceptedFile)
}

const refused = "[[virtual]]\nadress = 1\n"

func chooseWriterAndRefuseFile(c *farm.Cluster, release string) {
	d := c.Directors[0]
	start(d, release, service("db", 5432, "exclusive = true\nreal = [\"192.0.2.11\", \"192.0.2.12\"]"))
	d.Must("disable", "192.0.2.11")
	time.Sleep(3 * time.Second)
	d.Must("enable", "192.0.2.11")
	d.HangUp(noHTTP + refused)
	lab.Eventually(c.T, "the file is refused", func() bool { return strings.Contains(d.Proc.Output(), "reload refused") })
	d.StopWith(syscall.SIGTERM, stopLimit)
	d.Host.Run("ipvsadm", "-C")
}

func expectWriterAndAcceptedFile(c *farm.Cluster, _ string) {
	d := c.Directors[0]
	start(d, thisTree, refused)
	want := map[string]string{"db 192.0.2.11:5432": "weight 0", "db 192.0.2.12:5432": "weight 1"}
	if diff := cmp.Diff(want, reals(d)); diff != "" {
		c.T.Errorf("real servers (-want +got):\n%s\n%s", diff, d.Proc.Output())
	}
}

// TestFailedMoveOfRelease: clients fail on a director of a release. Both directors know that, before and after its upgrade.
func TestFailedMoveOfRelease(t *testing.T) { withPrevious(t, failMove, expectFailedMove) }

// TestStoredFailedMove: lb1 is new, so it can know of the failed move only from the files of lb2.
func TestStoredFailedMove(t *testing.T) {
	withStored(t, "0.5", failMove, func(c *farm.Cluster, release string) {
		startInPair(c, 0, thisTree)
		expectFailedMove(c, release)
	})
}

func startInPair(c *farm.Cluster, i int, release string) {
	d := c.Directors[i]
	start(d, release, farm.ClusterTable(d.Name, c.Key, "192.0.2.1", "192.0.2.2")+vipTable)
}

func bothKnowOfFailedMove(c *farm.Cluster) bool {
	a, _ := c.Directors[0].Try("status", "--json")
	b, _ := c.Directors[1].Try("status", "--json")
	return strings.Contains(a, "last_failover_failed") && strings.Contains(b, "last_failover_failed")
}

func failMove(c *farm.Cluster, release string) {
	t, one, two := c.T, c.Directors[0], c.Directors[1]
	one.Host.Web(":80", one.Name)
	startInPair(c, 0, thisTree)
	lab.Eventually(t, "lb1 has the VIP", one.HoldsVIP)
	startInPair(c, 1, release)
	load := c.Client.Load("http://192.0.2.10/", lab.Every(50*time.Millisecond))
	if out, code := one.Try("failover"); code == 0 {
		t.Fatalf("a failover to a director without a web server: %s", out)
	}
	load.Stop()
	lab.Eventually(t, "both know of the failed move", func() bool { return bothKnowOfFailedMove(c) })
	two.StopWith(syscall.SIGTERM, stopLimit)
}

func expectFailedMove(c *farm.Cluster, _ string) {
	startInPair(c, 1, thisTree)
	lab.Eventually(c.T, "both know of it after the upgrade", func() bool { return bothKnowOfFailedMove(c) })
}
