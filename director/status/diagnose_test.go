package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
)

func TestDiagnose(t *testing.T) {
	const vip = "192.0.2.1/32"
	withoutHolder := func(waits, code string) func(*Status) {
		return func(s *Status) {
			s.Cluster.Groups = []cluster.GroupStatus{{Name: "web", Reason: "started", Waits: waits, WaitCode: code, Addresses: []string{vip}}}
			s.Addresses = []Address{{Address: vip, State: AddressMissing}}
		}
	}
	explain := kindOf("no_holder").Cure
	for _, c := range []struct {
		name   string
		change func(*Status)
		want   []string // code|kind|about|text|cure
	}{
		{"no majority", withoutHolder("only 1 of 3", "no-majority"), []string{
			"no_holder|no-majority|web|group web: no director holds it: only 1 of 3|" + majorityCure,
			"address_missing|no_holder|192.0.2.1/32|address 192.0.2.1/32 is missing|" + majorityCure,
		}},
		{"the holder sends no adverts", withoutHolder("lb1 confirms", "held-remote"), []string{
			"no_holder|held-remote|web|group web: no director holds it, according to the adverts received here: lb1 confirms|" + explain,
			"address_missing|no_holder|192.0.2.1/32|address 192.0.2.1/32 is missing|" + explain,
		}},
		{"an address is missing for another reason", func(s *Status) {
			s.Cluster.Groups = []cluster.GroupStatus{{Name: "web", Holder: "lb1", Addresses: []string{vip}}}
			s.Addresses = []Address{{Address: vip, State: AddressMissing}}
		}, []string{`address_missing||192.0.2.1/32|address 192.0.2.1/32 is missing|run "ipvsd doctor"`}},
		{"cluster", func(s *Status) {
			s.Cluster.AddProblem(cluster.Problem{Kind: "key", About: "lb2", Text: "another key"})
		}, []string{"cluster|key|lb2|cluster: another key|"}},
		{"a director with another key", func(s *Status) {
			s.Cluster.Members = []cluster.Member{{Name: "lb2", Address: "a:1", State: "dead"}, {Name: "lb3", Address: "b:1", State: "dead"}}
			s.Cluster.AddProblem(cluster.Problem{Kind: "key", About: "a:1", Text: "another key"})
		}, []string{
			"director_lost|dead|lb2|director lb2 runs, but counts as dead: the cluster keys differ|" + keyCure,
			"director_lost|dead|lb3|director lb3 is dead|" + kindOf("director_lost").Cure,
			"cluster|key|a:1|cluster: another key|",
		}},
		{"sync", func(s *Status) {
			s.Cluster.Sync = cluster.Sync{Error: "no eth0", ErrorKind: "multicast"}
		}, []string{"sync_fails|multicast||connection sync: no eth0|" + kindOf("sync_fails").Cure}},
		{"tracks", func(s *Status) {
			s.Cluster.Members = []cluster.Member{{Name: "lb1", Faults: "both fail", FailedTracks: []string{"file", "ping"}}}
		}, []string{"director_degraded|file,ping|lb1|director lb1: both fail|" + kindOf("director_degraded").Cure}},
		{"a gateway that stays", func(s *Status) {
			s.Doctor = &Doctor{Findings: 1, Outages: []Outage{{GatewayCheck, "10.0.0.0/24", "10.0.0.0/24: no VIP", "add one"}}}
		}, []string{"gateway_stays||10.0.0.0/24|doctor: 10.0.0.0/24: no VIP|add one"}},
		{"doctor", func(s *Status) {
			outages := []Outage{{"firewall", "web", "web: closed", "open\nit"}, {"ftp", "files", "files: no helper", "load it"}}
			s.Doctor = &Doctor{Findings: 3, Error: "web: closed", Outages: outages}
		}, []string{"doctor|firewall|web|doctor: web: closed|open; it", "doctor|ftp|files|doctor: files: no helper|load it"}},
		{"the fallback serves although real servers are up", func(s *Status) {
			s.Virtuals = []Virtual{{Name: "web", Up: true, Fallback: true, Reason: "all have weight 0"}}
		}, []string{"on_fallback|||web: the fallback has the traffic: all have weight 0|"}},
		{"a server that its agent has drained may be stopped", func(s *Status) {
			reals := []Real{{Address: "a", State: StateDown, AgentDrains: true}, {Address: "b", State: StateDown}, {State: StateUp, Weight: 1}}
			s.Virtuals = []Virtual{{Name: "web", Up: true, Serving: true, Reals: reals}}
		}, []string{`real_down|||web: b is down|"ipvsd probe web" shows details of the check`}},
		{"a standby refuses no clients", func(s *Status) {
			s.Kernel.ErrorKind = "snat"
			s.Active, s.Kernel.Error, s.Virtuals = false, "snat: no module", []Virtual{{Name: "web"}}
		}, []string{
			`kernel_differs|snat||kernel: snat: no module|run "ipvsd doctor"`,
			"not_serving|||web: no real server is up|" + standbyCure,
		}},
	} {
		s := Status{Active: true, Cluster: &cluster.Status{Name: "lb1"}}
		c.change(&s)
		s.Diagnose(time.Now())
		var got []string
		for _, p := range slices.Concat(s.Problems, s.Notices) {
			got = append(got, fmt.Sprintf("%s|%s|%s|%s|%s", p.Code, p.Kind, p.About, p.Text, p.Cure))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s:\ngot  %q\nwant %q", c.name, got, c.want)
		}
	}
}

func TestAddProblems(t *testing.T) {
	const real = "192.0.2.11:80"
	for _, c := range []struct {
		name           string
		problem        Problem
		shown, failing bool
	}{
		{"clients fail", Problem{Code: "clients_fail", Virtual: "web", Reals: &[]string{real}}, true, true},
		{"clients fail before IPVS", Problem{Code: "clients_fail", Virtual: "web", Reason: real, Reals: &[]string{}}, true, false},
		{"no holder", Problem{Code: "address_missing", About: "192.0.2.1/32", Kind: unheld}, false, false},
		{"no interface", Problem{Code: "address_missing", About: "192.0.2.1/32"}, true, false},
	} {
		s := Status{Virtuals: []Virtual{{Name: "web", Reals: []Real{{Address: real}}}}}
		s.AddProblems("lb2", []Problem{c.problem}, 0)
		if shown, failing := len(s.Problems) == 1, s.Virtuals[0].Reals[0].ClientsFail; shown != c.shown || failing != c.failing {
			t.Errorf("%s: shown %v, the real server is marked %v; want %v, %v", c.name, shown, failing, c.shown, c.failing)
		}
	}
}

func TestCommandsInCuresHaveTheirArguments(t *testing.T) {
	for want, p := range map[string]Problem{
		`"ipvsd probe web"`:                          {Code: "real_down", Virtual: "web", Real: "192.0.2.1:80"},
		`"ipvsd probe REAL"`:                         {Code: "check_overdue", Virtual: "REAL"},
		`"ipvsd explain 'fwmark 7'"`:                 {Code: "not_serving", Virtual: "fwmark 7"},
		`"ipvsd explain '[2001:db8::1]:80'"`:         {Code: "real_flaps", Virtual: "web", Real: "[2001:db8::1]:80"},
		`"ipvsd realserver setup --vip 192.0.2.10"`:  {Code: "address_conflict", About: "192.0.2.10/24"},
		`"ipvsd realserver setup --vip 2001:db8::a"`: {Code: "address_conflict", About: "2001:db8::a/128"},
	} {
		s := &Status{Active: true}
		diagnosis{Status: s}.add(p)
		if got := s.Problems[0].Cure; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %s in it", p.Code, got, want)
		}
	}
}
