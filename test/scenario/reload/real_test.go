package reload

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRealAtRunTime adds, changes and removes a real server of two directors, with
// the command and with the requests in docs/api.md. No request of a client fails.
func TestRealAtRunTime(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartWith(func(i int) string { return withoutSecond(c.File(i, "")) })
	one, two := c.Directors[0], c.Directors[1]
	load := c.Client.Load("http://192.168.0.105/")
	const second = "-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g"
	both := func(when, line string) {
		t.Helper()
		lab.Eventually(t, when, func() bool {
			return strings.Contains(one.Table(), line) && strings.Contains(two.Table(), line)
		})
	}

	scenario.Says(t, two.WantExit(0, "real", "add", "web", "192.168.0.102", "--weight", "2", "--reason", "sale"),
		"192.168.0.102:80 of web: in", "director loadb1: has received it")
	both("added", second+" -w 2")
	two.Proc.Kill()
	two.Start(withoutSecond(c.File(1, "")))
	lab.Eventually(t, "loadb2 is back", func() bool { return two.Status().Ready })
	both("after a crash", second+" -w 2")
	lab.Eventually(t, "neither director reports a problem", func() bool {
		return len(two.Status().Problems) == 0 && len(one.Status().Problems) == 0
	})

	const source = "ipvsd real add by root on loadb2: sale"
	if r := farm.FindReal(one.Status(), "web", "192.168.0.102:80"); r.Source != source {
		t.Errorf("status: %+v", r)
	}
	scenario.Says(t, one.WantExit(0, "status"), source)
	scenario.Says(t, one.WantExit(0, "explain", "192.168.0.102:80"), "has weight 2 now: "+source)
	scenario.Says(t, one.WantExit(0, "plan", "-c", one.Config()), "Nothing to do")
	one.WantExit(0, "real", "remove", "web", "192.168.0.102")

	page, err := os.ReadFile("../../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile("(?s)```sh\n(curl .*?)```").FindSubmatch(page)
	if examples == nil {
		t.Fatal("docs/api.md has no curl examples")
	}
	out := one.Host.Run("sh", "-ec", strings.ReplaceAll(string(examples[1]), "/run/ipvsd/ipvsd.sock", one.Socket()))
	responses := 0
	for d := json.NewDecoder(strings.NewReader(out)); ; responses++ {
		var a override.Response
		if err := d.Decode(&a); errors.Is(err, io.EOF) {
			break
		} else if err != nil || a.Error != "" || len(a.Directors) != 1 || !a.Directors[0].Knows {
			t.Fatalf("%v %+v\n%s", err, a, out)
		}
	}
	if responses != strings.Count(string(examples[1]), "curl ") {
		t.Errorf("%d responses:\n%s", responses, out)
	}
	for _, l := range c.Directors {
		lab.Within(t, 2*time.Minute, "removed", func() bool { return !strings.Contains(l.Table(), second) })
	}
	scenario.NoneFailed(t, load.Stop())
}
