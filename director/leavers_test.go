package director_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestRemovedServerFailsItsCheck has a connection to a removed server, and looks at it after its next check.
func TestRemovedServerFailsItsCheck(t *testing.T) {
	const (
		http      = "check = { type = 'http' }\n"
		twoChecks = "[[virtual.check]]\ntype = 'connect'\nport = 8080\n[[virtual.check]]\ntype = 'http'\n"
		other     = "[[virtual]]\naddress = '192.0.2.10:81'\nreal = ['10.0.0.2']\n"
		stays     = "0 1 1"
		goes      = "- 1 1"
	)
	unreachable := checker.Result{Refused: true, NoAnswer: true}
	for _, tt := range []struct {
		name, keys string
		result     checker.Result
		expire     string // the sysctl for sticky sessions
		then, want string // then is the file after the removal, if more changes
	}{
		{name: "closed port", keys: http, result: closed, want: stays},
		{name: "not quiescent", keys: http + "quiescent = false", result: closed, want: stays},
		{name: "sticky sessions move", keys: http + "persistence = '5m'", result: closed, expire: "1", want: stays},
		{name: "hash with fallback", keys: http + "scheduler = 'sh'", result: closed, want: stays},

		{name: "sick", keys: http, result: loading, want: goes},
		{name: "sick, and another port closed", keys: twoChecks, result: loading, want: goes},
		{name: "silent", keys: http, result: checker.Result{NoAnswer: true}, want: goes},
		{name: "no route", keys: http, result: unreachable, want: goes},
		{name: "ping", keys: "check = { type = 'ping' }", result: checker.Result{NoAnswer: true}, want: goes},
		{name: "a program", keys: "check = { type = 'external', command = '/bin/true' }", result: checker.Result{}, want: goes},
		{name: "UDP", keys: http + "protocol = 'udp'", result: closed, want: goes},
		{name: "sticky sessions stay", keys: http + "persistence = '5m'\n[sysctl]\nmanage = false", result: closed, expire: "0", want: goes},
		{name: "hash refuses", keys: http + "scheduler = 'dh'", result: closed, want: goes},
		{name: "one writer", keys: http + "exclusive = true", result: closed, want: "- 1 -"},
		{name: "the service is gone", keys: http, result: closed, then: other, want: "- - -"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := runSite(t, deployFile+tt.keys)
				path := filepath.Join(s.sysctls, "net/ipv4/vs/expire_quiescent_template")
				_ = os.MkdirAll(filepath.Dir(path), 0o755)
				if err := os.WriteFile(path, []byte(tt.expire), 0o644); err != nil {
					t.Fatal(err)
				}
				web1 := s.app(1)
				s.kernel.Count(web1, table.Counters{Active: 1, Inactive: 1})
				s.reload(withoutWeb1 + tt.keys)
				s.set(1, func(spec checker.Spec) checker.Result {
					if spec.Target.Port() == 8080 {
						return closed
					}
					return tt.result
				})
				if tt.then != "" {
					time.Sleep(12 * time.Second)
					s.reload(tt.then)
				}
				time.Sleep(12 * time.Second)
				if got := s.table(web1.Service); got != tt.want {
					t.Errorf("after the check, the weights are %q, want %q", got, tt.want)
				}
				time.Sleep(time.Minute)
				if got := s.table(web1.Service); got[0] != '-' {
					t.Errorf("after removal_grace, the weights are %q", got)
				}
			})
		})
	}
}

// TestStoppedBeforeRemoval: a registry often removes a server only after its port has closed.
func TestStoppedBeforeRemoval(t *testing.T) {
	for want, result := range map[string]checker.Result{"0 1 1": closed, "- 1 1": loading} {
		synctest.Test(t, func(t *testing.T) {
			s := runSite(t, deployFile)
			s.kernel.Count(s.app(1), table.Counters{Active: 1})
			s.answer(1, result, 0)
			time.Sleep(12 * time.Second)
			s.reload(withoutWeb1)
			time.Sleep(12 * time.Second)
			s.wantTable(result.Reason, want)
		})
	}
}

// TestStandInCrashes: the old servers serve until discovery has a list, unless their port closes.
func TestStandInCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile)
		s.reload("[[virtual]]\nname = 'web'\naddress = '192.0.2.10:80'\ndiscover = { file = '/nonexistent/web.json' }")
		s.kernel.Count(s.app(1), table.Counters{Active: 1})
		s.wantTable("they stand in", "1 1 1")
		s.answer(1, closed, 0)
		time.Sleep(12 * time.Second)
		s.wantTable("after the crash", "- 1 1")
		time.Sleep(2 * time.Minute)
		s.wantTable("later", "- 1 1")
	})
}

// TestRemovedServerWithUDP: a mark has one entry for TCP and UDP, and only HTTP/3 clients can do without their flows.
func TestRemovedServerWithUDP(t *testing.T) {
	const keys = "fwmark = 118\nprotocol = ['tcp', 'udp']\ncheck = { type = 'connect' }\n"
	for _, c := range []struct {
		name, ports string
		counters    table.Counters
		want        string
	}{
		{"HTTP/3, and a TCP connection", ":80,443", table.Counters{Active: 1, Inactive: 1}, "0 1 1"},
		{"HTTP/3, and only flows", ":80,443", table.Counters{Inactive: 1}, "- 1 1"},
		{"DNS", ":53", table.Counters{Active: 1, Inactive: 1}, "- 1 1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := runSite(t, edited(deployFile, ":80", c.ports)+keys)
			s.kernel.Count(s.app(1), c.counters)
			s.reload(edited(withoutWeb1, ":80", c.ports) + keys)
			s.answer(1, closed, 0)
			time.Sleep(12 * time.Second)
			s.wantTable(c.name, c.want)
		})
	}
}
