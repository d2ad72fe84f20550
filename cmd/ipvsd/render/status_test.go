package render

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/statustest"
)

var updateStatus = flag.Bool("update-status", false, "rewrite testdata/status")

func TestRenderStatus(t *testing.T) {
	for name, state := range statustest.States() {
		for _, variant := range []struct {
			name string
			opts Options
		}{
			{"80", Options{Now: statustest.Now, Width: 80}},
			{"full", Options{Now: statustest.Now}},
			{"color", Options{Now: statustest.Now, Width: 80, Color: true}},
		} {
			if variant.name == "color" && name != "one-down" || variant.name == "full" && name != "long-reason" && name != "not-well" && name != "certificates" {
				continue
			}
			t.Run(name+"/"+variant.name, func(t *testing.T) {
				var got bytes.Buffer
				if err := Status(&got, state.Status, variant.opts); err != nil {
					t.Fatal(err)
				}
				golden(t, filepath.Join("testdata", "status", name+"."+variant.name+".txt"), got.String())
				if variant.name == "80" {
					for line := range strings.Lines(got.String()) {
						if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > 80 {
							t.Errorf("%d columns: %s", n, line)
						}
					}
				}
			})
		}
	}
}

// The demo shows the table alone.
func TestRenderTable(t *testing.T) {
	st := statustest.States()["one-down"].Status
	opts := Options{Now: statustest.Now, Width: 80}
	var table, all bytes.Buffer
	if err := Table(&table, st, opts); err != nil {
		t.Fatal(err)
	}
	if err := Status(&all, st, opts); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(table.String(), "VIRTUAL ") || !strings.Contains(all.String(), table.String()) {
		t.Errorf("the table isn't the one of the status:\n%s", &table)
	}
}

func golden(t *testing.T, file, got string) {
	t.Helper()
	if *updateStatus {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got; -update-status rewrites):\n%s", file, diff)
	}
}

func TestAge(t *testing.T) {
	r := &renderer{opts: Options{Now: statustest.Now}}
	for d, want := range map[time.Duration]string{
		-time.Minute: "0s", 0: "0s", 1999 * time.Millisecond: "1s", 99 * time.Second: "99s", 100 * time.Second: "1m",
		99 * time.Minute: "99m", 100 * time.Minute: "1h", 47 * time.Hour: "47h", 48 * time.Hour: "2d", 1000 * 24 * time.Hour: "1000d",
	} {
		if got := r.age(statustest.Ago(d)); got != want {
			t.Errorf("age of %v is %s, want %s", d, got, want)
		}
	}
	if got := r.age(time.Time{}); got != "-" {
		t.Errorf("age of nothing is %s", got)
	}
}

func BenchmarkRenderStatus(b *testing.B) {
	var virtuals []status.Virtual
	for range 1000 {
		var reals []status.Real
		for i := range 10 {
			reals = append(reals, statustest.Real(fmt.Sprintf("10.0.0.%d:80", i), status.StateUp, "status 200", 1, 5, 6))
		}
		virtuals = append(virtuals, statustest.Web(reals...))
	}
	st := statustest.New(virtuals...)
	b.ReportAllocs()
	for b.Loop() {
		var out bytes.Buffer
		if err := Status(&out, st, Options{Now: statustest.Now, Width: 80, Color: true}); err != nil {
			b.Fatal(err)
		}
	}
}

func TestFailingClientsAreNotGreen(t *testing.T) {
	active, standby := statustest.ClientsFail(), statustest.ClientsFail()
	standby.Virtuals[0].ClientsFail, standby.Virtuals[0].Reals[1].ClientsFail = nil, false
	standby.AddProblems("lb1", active.Problems, 0)
	for _, st := range []*status.Status{active, standby} {
		var out bytes.Buffer
		if err := Table(&out, *st, Options{Now: statustest.Now, Color: true}); err != nil {
			t.Fatal(err)
		}
		for _, row := range strings.Split(strings.TrimSpace(out.String()), "\n")[2:] {
			healthy := strings.Contains(row, "web1")
			if green := strings.Contains(row, "\x1b[32m"); green != healthy || strings.Contains(row, "clients fail") == healthy {
				t.Errorf("%q", row)
			}
		}
	}
	if shown := (View{Filter: "WEB2"}).arrange(active.Virtuals); len(shown) != 1 || len(shown[0].shown) != 1 {
		t.Errorf("the filter finds %v", shown)
	}
}
