package releases

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// withGuards runs a test for each release that stores writers, failed moves and the accepted file.
func withGuards(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range builds.Since("0.5") {
		t.Run(release, func(t *testing.T) { test(t, release) })
	}
}

// TestWriterAndAcceptedFileOfRelease: a release has chosen the second server as the writer, and has refused a file.
func TestWriterAndAcceptedFileOfRelease(t *testing.T) { withGuards(t, writerAndAcceptedFile) }

func writerAndAcceptedFile(t *testing.T, release string) {
	d := farm.NewDirector(t, lab.New(t).Host("director", "192.0.2.1/24"))
	start(d, release, service("db", 5432, "exclusive = true\nreal = [\"192.0.2.11\", \"192.0.2.12\"]"))
	d.Must("disable", "192.0.2.11")
	time.Sleep(3 * time.Second)
	d.Must("enable", "192.0.2.11")
	const refused = "[[virtual]]\nadress = 1\n"
	d.HangUp(noHTTP + refused)
	lab.Eventually(t, "the file is refused", func() bool { return strings.Contains(d.Proc.Output(), "reload refused") })
	d.StopWith(syscall.SIGTERM, stopLimit)
	d.Host.Run("ipvsadm", "-C")

	start(d, thisTree, refused)
	want := map[string]string{"db 192.0.2.11:5432": "weight 0", "db 192.0.2.12:5432": "weight 1"}
	if diff := cmp.Diff(want, reals(d)); diff != "" {
		t.Errorf("real servers (-want +got):\n%s\n%s", diff, d.Proc.Output())
	}
}

// TestFailedMoveOfRelease: clients fail on a director of a release. Both directors know that, before and after its upgrade.
func TestFailedMoveOfRelease(t *testing.T) { withGuards(t, failedMove) }

func failedMove(t *testing.T, release string) {
	c := newPair(t)
	one, two := c.Directors[0], c.Directors[1]
	file := func(d *farm.Director) string {
		return farm.ClusterTable(d.Name, c.Key, "192.0.2.1", "192.0.2.2") + vipTable
	}
	bothKnow := func() bool {
		a, _ := one.Try("status", "--json")
		b, _ := two.Try("status", "--json")
		return strings.Contains(a, "last_failover_failed") && strings.Contains(b, "last_failover_failed")
	}
	one.Host.Web(":80", one.Name)
	start(one, thisTree, file(one))
	lab.Eventually(t, "lb1 has the VIP", one.HoldsVIP)
	start(two, release, file(two))
	load := c.Client.Load("http://192.0.2.10/", lab.Every(50*time.Millisecond))
	if out, code := one.Try("failover"); code == 0 {
		t.Fatalf("a failover to a director without a web server: %s", out)
	}
	load.Stop()
	lab.Eventually(t, "both know of the failed move", bothKnow)
	two.StopWith(syscall.SIGTERM, stopLimit)
	start(two, thisTree, file(two))
	lab.Eventually(t, "both know of it after the upgrade", bothKnow)
}
