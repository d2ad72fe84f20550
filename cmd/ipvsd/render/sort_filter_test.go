package render

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestArrange(t *testing.T) {
	all := []status.Virtual{
		{Name: "web", Service: "192.0.2.1:80/tcp", Up: true, Serving: true, Reals: []status.Real{
			{Address: "192.0.2.11:80", State: status.StateUp, Active: 5},
			{Address: "192.0.2.12:80", State: status.StateDown, Reason: "Connection refused"},
			{Address: "192.0.2.10:80", State: status.StateDraining, Active: 9},
		}},
		{Name: "Dns", Service: "192.0.2.1:53/udp", Up: true, Serving: true, Reals: []status.Real{
			{Address: "192.0.2.13:53", State: status.StateUp, Active: 100},
		}},
		{Name: "mail", Service: "192.0.2.1:25/tcp", Comment: "the old one", Reals: []status.Real{
			{Address: "192.0.2.11:25", State: status.StateDown, Reason: "timed out"},
		}},
	}
	for _, tc := range []struct {
		order        sortOrder
		filter, want string
	}{
		{ByFile, "", "web 11 12 10, Dns 13, mail 11"},
		{"", "", "web 11 12 10, Dns 13, mail 11"},
		{byTrouble, "", "mail 11, web 12 10 11, Dns 13"},
		{byLoad, "", "Dns 13, web 10 11 12, mail 11"},
		{byName, "", "Dns 13, mail 11, web 10 11 12"},
		{ByFile, "dns", "Dns 13"},
		{ByFile, "OLD", "mail 11"},
		{ByFile, "192.0.2.11", "web 11, mail 11"},
		{byTrouble, "down", "mail 11, web 12"},
		{ByFile, "refused", "web 12"},
		{ByFile, "nobody", ""},
	} {
		var got []string
		for _, v := range (View{tc.order, tc.filter}).arrange(all) {
			line := v.Name
			for _, r := range v.shown {
				host, _, _ := strings.Cut(strings.TrimPrefix(r.Address, "192.0.2."), ":")
				line += " " + host
			}
			got = append(got, line)
		}
		if s := strings.Join(got, ", "); s != tc.want {
			t.Errorf("%s, %q: %q, want %q", tc.order, tc.filter, s, tc.want)
		}
	}
	if all[0].Reals[0].Address != "192.0.2.11:80" || len(all[0].Reals) != 3 {
		t.Error("what was given has changed")
	}
}

func TestScreenKeys(t *testing.T) {
	s := screen{height: 24}
	s.arranged.Order = ByFile
	for _, tc := range []struct {
		key, filter string
		order       sortOrder
		typing      bool
		quit        bool
	}{
		{"s", "", byTrouble, false, false},
		{"s", "", byLoad, false, false},
		{"/", "", byLoad, true, false},
		{"q", "q", byLoad, true, false}, // a letter of the filter
		{"wé", "qwé", byLoad, true, false},
		{"\x7f", "qw", byLoad, true, false},
		{"\x1b[A", "qw", byLoad, true, false}, // an arrow is no text
		{"\r", "qw", byLoad, false, false},
		{"/", "qw", byLoad, true, false},
		{"\x1b", "", byLoad, false, false},
		{"/", "", byLoad, true, false},
		{"x\r", "x", byLoad, false, false},
		{"\x1b", "", byLoad, false, false},
		{"q", "", byLoad, false, true},
	} {
		quit := s.handleKey(tc.key)
		if quit != tc.quit || s.arranged.Filter != tc.filter || s.arranged.Order != tc.order || s.typing != tc.typing {
			t.Errorf("after %q: %+v, quit %v", tc.key, s, quit)
		}
	}
	s.typing = true
	if !s.handleKey("\x03") {
		t.Error("Ctrl-C doesn't quit while a filter is typed")
	}
}

func TestFilterChangesNoStateOfVirtualService(t *testing.T) {
	web := status.Virtual{Name: "web", Up: true, Serving: true, Reals: []status.Real{
		{Name: "r1", State: status.StateDown},
		{Name: "r2", State: status.StateUp, ClientsFail: true},
		{Name: "r3", State: status.StateUp},
	}}
	for filter, want := range map[string]string{
		"r1":     "up, 2 of 3, clients fail",
		"nobody": "nothing matches the filter",
	} {
		r := renderer{opts: Options{Arranged: View{Filter: filter}}}
		r.table(&status.Status{Virtuals: []status.Virtual{web}})
		if got := r.out.String(); !strings.Contains(got, want) || strings.Contains(got, "r3") {
			t.Errorf("%s: got\n%s\nwant %q, and no r3", filter, got, want)
		}
	}
}
