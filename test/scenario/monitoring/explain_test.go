package monitoring

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestExplain lets a real server fall and come back, refuses a file, and kills
// the director: each time ipvsd explain tells why, what changed in the kernel, and
// when; at last from the disk alone.
func TestExplain(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	good := strings.Replace(farm.WebFile(`scheduler = "rr"`, farm.Real1+"\n  weight = 3", farm.Real2), "interval", "rise = 3\nfall = 2\ninterval", 1)
	f.StartReady(good)
	explain := func(args ...string) (string, int) {
		return f.Try(append([]string{"explain", "-c", f.Config()}, args...)...)
	}

	webs[0].Page(farm.TestPage, 200, "broken")
	f.AwaitState("web", "192.168.0.101:80", status.StateDown)
	out, code := explain("192.168.0.101")
	scenario.Told(t, "a real server that fell", out, code,
		`At \d\d:\d\d:\d\d \(.*\) the check of 192\.168\.0\.101:80 in web failed 2 times in a row: body lacks "Test Page"`,
		`ms later, at \d\d:\d\d:\d\d\.\d{3}, its weight in the kernel went from 3 to 0\.\n    -e -t 192\.168\.0\.105:80 -r 192\.168\.0\.101:80 -g -w 0\n`,
		`Now, at \d\d:\d\d:\d\d, 192\.168\.0\.101:80 of web is down, since .*with weight 0 \(configured: 3\)`,
		`It needs 3 more good checks, one every 500ms, to be back up: at \d\d:\d\d:\d\d \(.*\) at the soonest\.`)
	out, code = explain("web")
	scenario.Told(t, "its virtual service", out, code, `192\.168\.0\.101:80 in web failed`, `1 of 2 real servers of web serves\.\n    192\.168\.0\.101:80 is down: body lacks`)

	webs[0].Page(farm.TestPage, 200, farm.TestBody)
	f.AwaitState("web", "192.168.0.101:80", status.StateUp)
	out, code = explain("192.168.0.101:80")
	scenario.Told(t, "a real server that came back", out, code, `failed 2 times in a row`, `succeeded 3 times in a row: `, `went from 0 to 3`,
		`Now, at .* is up`)

	f.WantExit(0, "drain", "192.168.0.102", "--reason", "new kernel")
	out, code = explain("192.168.0.102")
	scenario.Told(t, "a drain", out, code, `192\.168\.0\.102:80 of web is draining: drain by .*: new kernel; weight 1 to 0\.`, `the kernel was changed\.\n    -e .* -w 0\n`, "Out of rotation since")

	bad := strings.Replace(good, "scheduler", "sheduler", 1)
	f.HangUp(bad)
	f.Await("the reload is refused", func(s status.Status) bool { return s.Config.Reloads["refused"] == 1 })
	out, code = explain("reload")
	scenario.Told(t, "a refused reload", out, code, `the configuration was read again \(SIGHUP\) and refused: 1 error\.\n    .*ipvsd\.toml:\d+: unknown key "sheduler"; did you mean "scheduler"\?`,
		"Now, at .* the running configuration is the one loaded at")
	f.Reload(strings.Replace(good, "weight = 3", "weight = 5", 1))
	out, code = explain("reload")
	scenario.Told(t, "a reload", out, code, `applied: 1 change\.\n    .*weight 3 -> 5`, `the kernel was changed\.\n    -e .* -w 5\n`)

	page := f.Host.Run("curl", "-sf", "http://127.0.0.1:9117/api/v1/journal?kind=verdict&real=192.168.0.101&limit=1")
	var answer struct{ Entries []event.Event }
	if err := json.Unmarshal([]byte(page), &answer); err != nil || len(answer.Entries) != 1 || answer.Entries[0].After != "up" {
		t.Errorf("the journal over HTTP: %v\n%s", err, page)
	}
	if out, code := explain("192.168.0.110"); code != 1 || !strings.Contains(out, `did you mean`) {
		t.Errorf("a stranger: exit %d\n%s", code, out)
	}

	f.Proc.Kill()
	out, code = explain("192.168.0.101")
	scenario.Told(t, "without a director", out, code, "No director is running at .*; this is from its event journal in .*", "failed 2 times in a row", "succeeded 3 times in a row")

	// A last line that a crash left half does no harm.
	ring, err := os.OpenFile(filepath.Join(f.Dir, "state", "journal.jsonl"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ring.WriteString(`{"seq":99999,"ti`); err != nil {
		t.Fatal(err)
	}
	_ = ring.Close()
	f.LaunchReady()
	out, code = explain()
	scenario.Told(t, "after a kill", out, code, `the director ended some time after this without logging a shutdown: it was killed`, `ipvsd .* started with`)
	out, code = explain("--since", "1h")
	scenario.Told(t, "everything after a kill", out, code, `it was killed`, `ipvsd .* started with`, `the director is ready`)
	out, code = explain("192.168.0.101")
	scenario.Told(t, "over the kill", out, code, "failed 2 times in a row")
}

// TestExplainFailover kills the active director: the one that took over tells how
// that went, phase by phase.
func TestExplainFailover(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	two := c.Directors[1]
	c.Directors[0].Proc.Kill()
	c.AwaitHolder("loadb2")
	var out string
	var code int
	lab.Eventually(t, "loadb2 tells the phases", func() bool {
		out, code = two.Try("explain", "failover", "-c", two.Config())
		return strings.Contains(out, "first gratuitous ARP")
	})
	scenario.Told(t, "a failover", out, code,
		`loadb1, which was active for group default, was last heard at \d\d:\d\d:\d\d\.\d{3}`,
		`This director decided to take over \d+ ms after the last advert, at \d\d:\d\d:\d\d\.\d{3}: no advert from loadb1`,
		`The VIPs were added \d+ ms after the last advert`,
		`The first gratuitous ARP or neighbor advertisement was sent \d+ ms after the last advert, at`,
		`Now, at .*, loadb2 has the VIPs of group default`)
}

// awaitJournal waits for an entry with this text in the journal of a director.
func awaitJournal(t *testing.T, socket, text string) {
	t.Helper()
	client := api.NewClient(socket)
	lab.Eventually(t, "in the journal: "+text, func() bool {
		events, _ := client.Journal(t.Context())
		return slices.ContainsFunc(events, func(e event.Event) bool { return strings.Contains(e.Text, text) })
	})
}

// TestClusterJournal changes the election, the list of directors and an address, one at a
// time: each of them must wake the goroutine that writes the journal.
func TestClusterJournal(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	one := c.Directors[0]
	awaitJournal(t, c.Directors[1].Socket(), "loadb1 is active for group default")
	c.Directors[1].PowerOff()
	awaitJournal(t, one.Socket(), "director loadb2 is dead")
	time.Sleep(5 * time.Second) // the last announcements and the first error of a join
	one.Host.Run("ip", "address", "del", "192.168.0.105/32", "dev", "eth0")
	awaitJournal(t, one.Socket(), "another program removed the VIP 192.168.0.105/32")
}
