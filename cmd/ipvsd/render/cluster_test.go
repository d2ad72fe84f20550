package render

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/test/statustest"
)

// Each thing alone makes the exit status 2, or doesn't.
func TestClusterProblems(t *testing.T) {
	for _, tc := range []struct {
		name string
		do   func(*cluster.Status)
		want string // "": well
	}{
		{"well", func(*cluster.Status) {}, ""},
		{"dead", func(c *cluster.Status) { c.Members[1].State = "dead" }, "director loadb2 is dead"},
		{"silent", func(c *cluster.Status) { c.Members[1].State, c.Members[1].Error = "silent", "why" }, "director loadb2 is silent: why"},
		{"absent", func(c *cluster.Status) { c.Members[1].State, c.Members[1].Name = "absent", "" }, "director 192.168.0.104:7946 is absent"},
		{"suspect", func(c *cluster.Status) { c.Members[1].State = "suspect" }, "director loadb2 is suspect"},
		{"left", func(c *cluster.Status) { c.Members[1].State = "left" }, ""},
		{"skew", func(c *cluster.Status) { c.Members[1].Skew = true }, "director loadb2: its configuration differs"},
		{"nobody", func(c *cluster.Status) { c.Groups[0].Holder, c.Groups[0].Reason = "", "" }, "group web: no director holds it"},
		{"sync off", func(c *cluster.Status) { c.Sync = cluster.Sync{} }, ""},
		{"sync not running", func(c *cluster.Status) { c.Sync.Running = false }, "connection sync: not running"},
		{"sync error", func(c *cluster.Status) { c.Sync.Error = "no module" }, "connection sync: no module"},
		{"problem", func(c *cluster.Status) { c.Problems = []string{"keys differ"} }, "cluster: keys differ"},
		{"note", func(c *cluster.Status) { c.Notes = []string{"stalled"} }, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			st := statustest.ClusterOf("loadb2")
			tc.do(st.Cluster)
			statustest.Complete(&st, statustest.Now)
			got := ""
			if st.Failed() {
				got = st.Problems[0].Text
			}
			if got != tc.want || len(st.Problems) > 1 {
				t.Errorf("problems %q, want %q", got, tc.want)
			}
		})
	}
}

func TestPhases(t *testing.T) {
	for want, f := range map[string]cluster.Failover{
		"last heard 0 ms, suspected 301 ms, decided 604 ms, VIPs added 606 ms, ARP/NA sent 607 ms": statustest.LastFailover,
		"decided 0 ms, VIPs added 2 ms, ARP/NA sent 3 ms":                                          {AddressUp: .0021, Announced: .0034},
		"decided 0 ms": {},
	} {
		if got := phases(&f); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// What lowers a director's priority, and who had the addresses before, are in
// the status for people.
func TestStatusTellsWhy(t *testing.T) {
	st := statustest.ClusterOf("loadb1")
	st.Cluster.Members[1].Faults = "1 of 3 real servers are up here, 3 on loadb1 (priority -20)"
	last := statustest.LastFailover
	last.From = "loadb2"
	st.Cluster.Groups[0].Last = &last
	var out bytes.Buffer
	if err := Status(&out, st, Options{Now: statustest.Now}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{st.Cluster.Members[1].Faults, "of web from loadb2 to this director"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, out.String())
		}
	}
}

func TestStandbyShowsTheFailoverAwayFromIt(t *testing.T) {
	st := statustest.ClusterOf("loadb1")
	g := &st.Cluster.Groups[0]
	g.State, g.Holder, g.Last = "standby", "loadb2", &statustest.LastFailover
	g.Moved = &cluster.LastMove{At: statustest.Now.Add(-5 * time.Second), From: "loadb1", To: "loadb2"}
	var out bytes.Buffer
	if err := Status(&out, st, Options{Now: statustest.Now}); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.Contains(got, "of web from loadb1 to loadb2 5s ago") || strings.Contains(got, "to this director") {
		t.Error(got)
	}
}
