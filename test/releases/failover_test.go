package releases

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestMaintenanceBesideRelease has a preferred director of this tree and one of 0.4, which knows nothing of abilities.
func TestMaintenanceBesideRelease(t *testing.T) {
	net, key := lab.New(t), keyFile(t)
	client := net.Host("client", "192.0.2.254/24")
	start := func(i int, release string) (*director, *lab.Proc) {
		d := &director{Host: net.Host(fmt.Sprint("lb", i), fmt.Sprintf("192.0.2.%d/24", i)), t: t, dir: t.TempDir()}
		d.Web(":80", d.Name)
		return d, d.start(release, fmt.Sprintf("[cluster]\nname = \"lb%d\"\njoin = [\"192.0.2.1\", \"192.0.2.2\"]\nkey_file = %q\n"+
			"priority = %d\npreempt = true\n[[vip]]\naddress = \"192.0.2.10\"\n", i, key, 200-50*i))
	}
	current, _ := start(1, thisTree)
	old, process := start(2, builds.Commit("0.4"))
	load := client.Load("http://192.0.2.10/", lab.Every(50*time.Millisecond))
	run := func(d *director, ok bool, text string, holder *director, args ...string) {
		t.Helper()
		out, err := d.Try(d.command(args...)...)
		time.Sleep(10 * time.Second)
		if (err == nil) != ok || !strings.Contains(out, text) || !holder.hasVIP() || current.hasVIP() == old.hasVIP() {
			t.Fatalf("%s: ipvsd %v: %v; %s has the VIP: %v\n%s", d.Name, args, err, holder.Name, holder.hasVIP(), out)
		}
	}
	run(current, true, "it runs a release before 0.5", current, "status", "--json")
	run(current, false, "lb2 runs a release before 0.5", current, "withdraw", "lb2")
	run(current, true, "was not checked", old, "withdraw")
	run(old, false, "lb1 cannot take over", old, "failover")
	process.Signal(os.Interrupt)
	lab.Eventually(t, "the withdrawn director serves rather than nobody", current.hasVIP)
	_ = process.Wait(10 * time.Second)
	if out, err := current.Try(current.command("withdraw", "lb2")...); err != nil || !strings.Contains(out, "upgrade it before you start it") {
		t.Fatalf("ipvsd withdraw of a stopped director: %v\n%s", err, out)
	}
	current.Run(current.command("announce", "lb2")...)
	old.Start(old.command("director", "-c", filepath.Join(old.dir, "ipvsd.toml"))...)
	lab.Eventually(t, "the VIP leaves it again", old.hasVIP)
	run(current, true, "", current, "announce")
	run(old, true, "", old, "failover")
	if r := load.Stop(); len(r.Failed) > 0 {
		t.Errorf("%v", r)
	}
}
