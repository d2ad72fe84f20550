package releases

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

func stop(t *testing.T, p *lab.Proc) {
	t.Helper()
	p.Signal(syscall.SIGTERM)
	if err := p.Wait(10 * time.Second); err != nil {
		t.Fatalf("stop: %v\n%s", err, p.Output())
	}
}

// withGuards runs a test for each release that stores writers, failed moves and the accepted file.
func withGuards(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range builds.Since("0.5") {
		t.Run(release, func(t *testing.T) { test(t, release) })
	}
}

// TestWriterAndAcceptedFileOfRelease: a release has chosen the second server as the writer, and has refused a file.
func TestWriterAndAcceptedFileOfRelease(t *testing.T) { withGuards(t, writerAndAcceptedFile) }

func writerAndAcceptedFile(t *testing.T, release string) {
	d := &director{Host: lab.New(t).Host("director", "192.0.2.1/24"), t: t, dir: t.TempDir()}
	old := d.start(release, service("db", 5432, "exclusive = true\nreal = [\"192.0.2.11\", \"192.0.2.12\"]"))
	d.Run(d.command("disable", "192.0.2.11")...)
	time.Sleep(3 * time.Second)
	d.Run(d.command("enable", "192.0.2.11")...)
	const refused = "[[virtual]]\nadress = 1\n"
	d.write("ipvsd.toml", fileHead+refused)
	old.Signal(syscall.SIGHUP)
	lab.Eventually(t, "the file is refused", func() bool { return strings.Contains(old.Output(), "reload refused") })
	stop(t, old)
	d.Run("ipvsadm", "-C")

	ours := d.start(thisTree, refused)
	want := map[string]string{"db 192.0.2.11:5432": "weight 0", "db 192.0.2.12:5432": "weight 1"}
	if diff := cmp.Diff(want, d.reals()); diff != "" {
		t.Errorf("real servers (-want +got):\n%s\n%s", diff, ours.Output())
	}
}

// TestFailedMoveOfRelease: clients fail on a director of a release. Both directors know that, before and after its upgrade.
func TestFailedMoveOfRelease(t *testing.T) { withGuards(t, failedMove) }

func failedMove(t *testing.T, release string) {
	net, key := lab.New(t), keyFile(t)
	client := net.Host("client", "192.0.2.254/24")
	one := &director{Host: net.Host("lb1", "192.0.2.1/24"), t: t, dir: t.TempDir()}
	two := &director{Host: net.Host("lb2", "192.0.2.2/24"), t: t, dir: t.TempDir()}
	start := func(d *director, release string) *lab.Proc {
		const file = "[cluster]\nname = %q\njoin = [\"192.0.2.1\", \"192.0.2.2\"]\nkey_file = %q\n[[vip]]\naddress = \"192.0.2.10\"\n"
		return d.start(release, fmt.Sprintf(file, d.Name, key))
	}
	bothKnow := func() bool {
		a, _ := one.Try(one.command("status", "--json")...)
		b, _ := two.Try(two.command("status", "--json")...)
		return strings.Contains(a, "last_failover_failed") && strings.Contains(b, "last_failover_failed")
	}
	one.Web(":80", one.Name)
	start(one, thisTree)
	lab.Eventually(t, "lb1 has the VIP", one.hasVIP)
	old := start(two, release)
	load := client.Load("http://192.0.2.10/", lab.Every(50*time.Millisecond))
	if out, err := one.Try(one.command("failover")...); err == nil {
		t.Fatalf("a failover to a director without a web server: %s", out)
	}
	load.Stop()
	lab.Eventually(t, "both know of the failed move", bothKnow)
	stop(t, old)
	start(two, thisTree)
	lab.Eventually(t, "both know of it after the upgrade", bothKnow)
}
