package decide

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	web   = table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.100:80"))
	mail  = table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.101:25"))
	start = time.Unix(1e9, 0)

	ruleNames = strings.Fields(`up no-verdict down pooled fallback overridden stand-in leaving gone manual standby other-role suspended checking
		reserve no-account returning`)
)

// server returns the real server 192.0.2.n of web.
func server(n int) table.Pair {
	return table.Pair{Service: web, Real: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}), 80)}
}

// farm has the arguments of Table for one virtual service.
type farm struct {
	input
	v    *config.Virtual
	size int
}

// newFarm takes the words of farm.setting, and a list of real servers in the words of farm.describe.
// Their configured weight is 5.
func newFarm(t *testing.T, settings, reals string) *farm {
	t.Helper()
	service := table.Service{ServiceKey: web, Scheduler: "wrr"}
	f := &farm{}
	f.now = start
	f.cfg = &config.Config{Virtuals: []config.Virtual{{Service: service, Quiescent: true}}}
	f.cfg.Sysctl.Manage = true
	f.cfg.Director.RemovalGrace = time.Minute
	f.v = &f.cfg.Virtuals[0]
	f.have.State = table.State{web: {Service: service, Reals: map[netip.AddrPort]table.Real{}}}
	f.have.Reals = map[table.Pair]table.Counters{}
	facts := NewFacts()
	f.Facts = &facts
	f.Own, f.Ours, f.Writers = map[netip.Addr]bool{}, map[table.ServiceKey]bool{web: true}, map[table.ServiceKey]netip.AddrPort{}
	f.Others = []string{"lb2"}
	for word := range strings.FieldsSeq(settings) {
		f.setting(t, word)
	}
	for text := range strings.SplitSeq(reals, ",") {
		f.size++
		r := config.Real{Real: table.Real{Addr: server(f.size).Real, Forward: table.DR, Weight: 5}, Check: &checker.Spec{Type: checker.HTTP}}
		words := strings.Fields(text)
		for _, word := range words {
			f.describe(t, &r, word)
		}
		if slices.Contains(words, "fallback") || slices.Contains(words, "also-fallback") {
			f.v.Fallback = &r.Real
		}
		if !slices.Contains(words, "fallback") && !slices.Contains(words, "unconfigured") {
			f.v.Reals = append(f.v.Reals, r)
		}
	}
	return f
}

func (f *farm) setting(t *testing.T, word string) {
	t.Helper()
	switch word {
	case "sh", "mh", "dh":
		f.v.Service.Scheduler = word
	case "hash-fallback":
		f.v.Service.Flags = table.Sched1
	case "default-fallback":
		f.v.Service.Flags |= table.Sched1
		f.v.FallbackDefault = true
	case "hash-port":
		f.v.Service.Flags |= table.Sched2
	case "persistent":
		f.v.Service.Timeout = 300
	case "keeps-sessions":
		f.KeepsSessions = true
	case "not-quiescent":
		f.v.Quiescent = false
	case "exclusive":
		f.v.Exclusive = true
	case "min-up-2":
		f.v.Pool.MinUp = 2
	case "fail-open":
		f.v.Pool.FailOpen.Percent = 50
		f.v.Pool.FailOpen.Within = time.Minute
		f.v.Pool.FailOpen.Hold = time.Minute
	case "discover":
		f.v.Discover = &config.Discover{}
	case "cluster":
		f.cfg.Cluster = &config.Cluster{}
	case "held-by-all":
		f.v.HeldByAll = true
	case "no-sysctl":
		f.cfg.Sysctl.Manage = false
	case "ldirectord":
		f.cfg.Traits.KeepsHashBuckets = true
	case "unconfigured":
		f.cfg.Virtuals = nil
	case "hand-removed":
		f.ManualChanges[table.Pair{Service: web}] = ManualChange{Removed: true}
	default:
		t.Fatalf("unknown setting %q", word)
	}
}

func (f *farm) describe(t *testing.T, r *config.Real, word string) {
	t.Helper()
	pair := table.Pair{Service: web, Real: r.Addr}
	word, number, hasNumber := strings.Cut(word, "=")
	var n uint32
	if _, err := fmt.Sscan(number, &n); hasNumber && err != nil {
		t.Fatal(err)
	}
	known := f.Reals[pair]
	defer f.Reals.Change(pair, func(r *RealServer) { *r = known })
	switch word {
	case "new", "fallback", "also-fallback", "unconfigured":
	case "up":
		f.Verdicts[config.CheckID(pair)] = checker.Up
	case "down":
		f.Verdicts[config.CheckID(pair)] = checker.Down
	case "unchecked":
		r.Check.Type = checker.Off
	case "weight":
		r.Weight = n
	case "backup":
		r.Tier = 2
	case "nat":
		r.Forward = table.NAT
	case "writer":
		f.Writers[web] = r.Addr
	case "own":
		f.Own[r.Addr.Addr()] = true
	case "agent":
		known.PercentChange = int16(n) - 100
	case "adopted":
		known.Adopted = Adopted{InKernel: true, Weight: n}
	case "kernel":
		f.have.State[web].Reals[r.Addr] = table.Real{Addr: r.Addr, Forward: r.Forward, Weight: n}
	case "busy":
		f.have.Reals[pair] = table.Counters{Active: 1}
	case "drained":
		known.Override = Override{Effect: override.Quiesce, Why: "drained by root"}
	case "sticky-drain":
		known.Override = Override{Effect: override.Quiesce, Why: "drained by root", SessionsUntil: start.Add(time.Minute)}
	case "disabled":
		known.Override = Override{Effect: override.Remove, Why: "disabled by root"}
	case "back":
		known.Return = Return{Since: f.now}
	case "only-here", "only-here-for-long":
		known.DownHere = DownHere{Until: start.Add(time.Second), Settled: word != "only-here"}
	case "silent", "resets", "outdated":
		known.Unresponsive = passive.Failure{Reason: word, Outdated: word == "outdated"}
		if word == "resets" {
			known.Unresponsive.Kind = passive.Refusing
		}
	case "admits", "rejects":
		f.Verdicts[config.CheckID(pair)] = checker.Up
		known.Account = map[string]Account{"admits": Admits, "rejects": Rejects}[word]
	case "refuses-check":
		known.Refusing = true
	case "restarting":
		known.Restarting = true
	case "port-closed":
		known.PortClosed = true
	case "bad-cert":
		known.BadCert = true
	case "agent-silent": // for n minutes
		known.AgentSilent = start.Add(-time.Duration(n) * time.Minute)
	case "hand", "hand-removed":
		f.ManualChanges[pair] = ManualChange{Real: table.Real{Addr: r.Addr, Weight: n}, Removed: word != "hand"}
	default:
		t.Fatalf("unknown word %q", word)
	}
}

// decide returns the decision about web, and keeps it for the next one.
func (f *farm) decide() *Service {
	f.Last = Table(f.cfg, f.Facts, f.have, f.now, nil)
	return f.Last.Of(web)
}

// expect decides, and compares the weight and the rule of each real server. "-" is one that the table lacks.
func (f *farm) expect(t *testing.T, want string) {
	t.Helper()
	f.decide()
	var reals []string
	for n := 1; n <= f.size; n++ {
		text := "-"
		if r, ok := f.Last.Table()[web].Reals[server(n).Real]; ok {
			text = fmt.Sprint(r.Weight)
		}
		if rule := f.Last.Reason(server(n)).Rule; rule != Up {
			text += " " + ruleNames[rule]
		}
		reals = append(reals, text)
	}
	if got := strings.Join(reals, ", "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
