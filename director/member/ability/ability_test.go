package ability

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

const webKey = "192.0.2.10:80/tcp"

// inputOf returns a director with the virtual service web. Each word describes a real server: up, down or new, perhaps
// followed by /drained, /file or /zero. more has lines for the virtual service, and other tables.
func inputOf(t *testing.T, reals, more string) Input {
	t.Helper()
	var list []string
	for i, word := range strings.Fields(reals) {
		list = append(list, fmt.Sprintf(`{ address = "192.0.2.%d", weight = %d }`, i+11, map[bool]int{false: 1}[strings.HasSuffix(word, "/zero")]))
	}
	text := "[cluster]\nname = \"lb1\"\nlisten = \"127.0.0.1:7946\"\ninsecure = true\n[check]\ninterval = \"2s\"\ntimeout = \"1s\"\nfall = 2\n" +
		"[[virtual]]\nname = \"web\"\naddress = \"192.0.2.10:80\"\nreal = [" + strings.Join(list, ", ") + "]\n" + more
	cfg, _, err := config.Parse("test.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	f := &decide.Facts{Verdicts: map[checker.ID]checker.State{}, Reals: decide.RealServers{}}
	files := map[table.Pair]bool{}
	for i, word := range strings.Fields(reals) {
		pair := table.Pair{Service: cfg.Virtuals[0].Service.ServiceKey, Real: cfg.Virtuals[0].Reals[i].Addr}
		state, held, _ := strings.Cut(word, "/")
		f.Verdicts[config.CheckID(pair)] = map[string]checker.State{"up": checker.Up, "down": checker.Down}[state]
		if files[pair] = held == "file"; held == "file" || held == "drained" {
			f.Reals[pair] = decide.RealServer{Override: decide.Override{Effect: override.Quiesce}}
		}
	}
	return Input{
		Config: cfg, Decision: decide.Table(cfg, f, table.Have{}, time.Now(), nil), Verdict: f.Verdict,
		Status: func(p table.Pair) checker.Status {
			return checker.Status{State: f.Verdict(p), LastFailure: &checker.Result{NoAnswer: true}}
		},
		Maintenance: func(p table.Pair) bool { return files[p] }, ClientsFail: func(string) bool { return false },
	}
}

var levelNames = []string{"unknown", "nobody", "fallback", "neighbors", "all"}

func TestJudge(t *testing.T) {
	const fallback = `fallback = { address = "127.0.0.1" }`
	for _, c := range []struct {
		reals, more string
		obstacles   Obstacles
		clientsFail bool
		want        string
	}{
		{reals: "up down", want: "all 7s"},
		{reals: "up new", want: "all 7s"},
		{reals: "down new", want: "unknown 7s"},
		{reals: "down down", want: "nobody 7s"},
		{reals: "down down", more: fallback, want: "fallback 7s"},
		{reals: "up/file up", want: "all 7s"},
		{reals: "up/file down", want: "nobody 7s chosen"},
		{reals: "down/file down/file", more: fallback, want: "fallback 7s chosen"},
		{reals: "up/drained up/zero", want: "nobody 7s chosen"},
		{reals: "up/drained down", want: "nobody 7s"}, // all directors have the drain
		{reals: "new", more: `check = { type = "off" }`, want: "nobody 7s chosen"},
		{more: fallback, want: "fallback 2s chosen"},
		{reals: "down", more: `check = { type = "file", file = "/weight" }`, want: "nobody 7s chosen"},
		{reals: "down/file down", want: "nobody 7s"},
		{reals: "up", more: `check = { rise = 5 }`, want: "all 13s"},
		{reals: "up", clientsFail: true, want: "unknown 7s"},
		{reals: "up", obstacles: Obstacles{webKey: {Level: core.ServesNeighbors, Why: "no route"}}, want: "neighbors 12s"},
		{reals: "up", obstacles: Obstacles{webKey: {Level: core.ServesNeighbors, Why: "no route"}, "192.0.2.10": {Level: core.ServesNobody, Why: "VLAN"}}, want: "nobody 12s"},
		{reals: "down", obstacles: Obstacles{webKey: {Level: core.ServesNeighbors, Why: "no route"}}, want: "nobody 7s"},
		{reals: "up", obstacles: Obstacles{webKey: {Level: core.ServesUnknown, Why: "silence"}}, want: "unknown 12s"},
		{reals: "down", obstacles: Obstacles{webKey: {Level: core.ServesUnknown, Why: "silence"}}, want: "nobody 7s"},
		{reals: "up", obstacles: Obstacles{"192.0.2.99": {Level: core.ServesNobody, Why: "VLAN"}}, want: "all 7s"},
	} {
		in := inputOf(t, c.reals, c.more)
		in.ClientsFail = func(string) bool { return c.clientsFail }
		s := judge(in, c.obstacles)["default"].Services[0]
		got := fmt.Sprint(levelNames[s.Level], " ", s.Wait, map[bool]string{true: " chosen"}[s.Chosen])
		if got != c.want || s.Key != webKey || (s.Why == "") != (s.Level == core.ServesAll) {
			t.Errorf("%+v: %s (%+v)", c, got, s)
		}
	}
}

func TestAddressWithoutService(t *testing.T) {
	in := inputOf(t, "up", "[[vip]]\naddress = \"10.0.0.1\"\n")
	list := judge(in, Obstacles{"10.0.0.1": {Level: core.ServesNobody, Why: "VLAN"}})["default"].Services
	if len(list) != 2 || list[0].Name != "10.0.0.1" || list[0].Level != core.ServesNobody || list[1].Level != core.ServesAll {
		t.Errorf("%+v", list)
	}
}

func TestUnproven(t *testing.T) {
	for more, want := range map[string]string{
		``:                        "map[]",
		`check = { type = "on" }`: "map[" + webKey + ":[192.0.2.12]]",
		`check = { type = "external", command = ["/bin/true"] }`: "map[" + webKey + ":[192.0.2.12]]",
	} {
		if got := fmt.Sprint(inputOf(t, "down up", more).unproven()); got != want {
			t.Errorf("%q: %s, want %s", more, got, want)
		}
	}
}

const shared = "scheduler = \"mh\"\nscheduler_flags = [\"mh-port\", \"mh-fallback\"]\n" +
	"[[group]]\nname = \"edge\"\nvips = [\"192.0.2.10\"]\nholders = \"all\"\n"

func TestSharedProblems(t *testing.T) {
	for _, c := range []struct{ here, there, want string }{
		{"up down", "up up", "map[edge:]"},
		{"up new", "up up", "map[]"},
		{"down down", "up up", "map[edge:no real server is up in web]"},
		{"down down", "down down", "map[edge:no real server is up in web]"},
		{"up/file up/file", "up up", "map[edge:web: no real server is active; 2 that are up are drained, disabled or in maintenance]"},
		{"up/drained up/drained", "up/drained up/drained", "map[edge:]"},
	} {
		in := inputOf(t, c.here, shared)
		all := directors{"lb1": judge(in)["edge"], "lb2": judge(inputOf(t, c.there, shared))["edge"]}
		if got := fmt.Sprint(sharedProblems(in, "lb1", func(string) directors { return all })); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// network connects keepers as the cluster does.
type network struct {
	mu      sync.Mutex
	keepers map[string]*Keeper
	digests map[string]uint64
	dirs    map[string]string
}

type node struct {
	*network
	name string
}

func (n node) Election() (s core.Status) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, digest := range n.digests {
		if name != n.name {
			s.Peers = append(s.Peers, core.PeerStatus{Name: name, Alive: true, Digest: digest})
		}
	}
	return s
}

func (node) Interfaces() vip.KernelState { return vip.KernelState{} }

func (n node) SetAbilities(a core.Abilities) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if a.Director == n.name {
		n.digests[n.name] = a.Digest
		for _, k := range n.keepers {
			k.ElectionChanged()
		}
	}
}

func (n node) Request(ctx context.Context, director string, question []byte) ([]byte, error) {
	n.mu.Lock()
	k := n.keepers[director]
	n.mu.Unlock()
	if k == nil { // Init has published its digest, and start hasn't added it yet
		return nil, io.EOF
	}
	return k.Answer(ctx, question), nil
}

func newNetwork(t *testing.T) *network {
	return &network{keepers: map[string]*Keeper{}, digests: map[string]uint64{}, dirs: map[string]string{"lb1": t.TempDir(), "lb2": t.TempDir()}}
}

func (n *network) start(t *testing.T, name string, examine func(context.Context, Examination) Obstacles) (k *Keeper, stop func()) {
	k = &Keeper{Name: name, Cluster: node{n, name}, Log: slog.New(slog.DiscardHandler), Examine: examine, Problems: func(map[string]string) {}}
	k.Init(n.dirs[name])
	n.mu.Lock()
	n.keepers[name] = k
	n.mu.Unlock()
	ctx, cancel := context.WithCancel(t.Context())
	go k.Run(ctx)
	synctest.Wait()
	return k, cancel
}

func expectVerdict(t *testing.T, when string, k *Keeper, director, want string) {
	t.Helper()
	w := k.WouldServe(director, []cluster.GroupStatus{{Name: "default"}})[0]
	if got := w.Value + ": " + w.Reason; !strings.HasPrefix(got, want) {
		t.Errorf("%s: %s says about %s: %q, want %q", when, k.Name, director, got, want)
	}
}

func TestVerdictOverTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		one, _ := n.start(t, "lb1", nil)
		two, _ := n.start(t, "lb2", nil)
		for _, step := range []struct {
			one, two string
			wait     time.Duration
			want     string
		}{
			{"up", "new", 20, "unknown: web: not all real servers were checked yet"},
			{"up", "up", 1, "yes"},
			{"up", "down", 6, "unknown: web: no real server is up; this just began, and lb1 may have the same failure without knowing it yet"},
			{"down", "down", 20, "unknown: web: no real server is up; no other director is known to serve it better"},
			{"up", "down", 6, "unknown"},
			{"up", "down", 2, "no: web: no real server is up; lb1 is ready to serve it"},
			{"down", "up", 1, "yes"},
		} {
			one.Set(inputOf(t, step.one, ""))
			two.Set(inputOf(t, step.two, ""))
			time.Sleep(step.wait * time.Second)
			expectVerdict(t, fmt.Sprint(step), one, "lb2", step.want)
			expectVerdict(t, fmt.Sprint(step), two, "lb2", step.want)
		}
	})
}

func TestFailedMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		one, _ := n.start(t, "lb1", nil)
		two, stop := n.start(t, "lb2", nil)
		set := func(reals string) {
			one.Set(inputOf(t, "up", ""))
			two.Set(inputOf(t, reals, ""))
			time.Sleep(20 * time.Second)
		}
		blame := func() {
			if err := one.Blame(t.Context(), "lb2", "default", "they failed"); err != nil {
				t.Fatal(err)
			}
			expectVerdict(t, "at once", one, "lb2", "no: they failed")
		}
		set("up")
		blame()
		stop()
		two, stop = n.start(t, "lb2", nil)
		set("up")
		expectVerdict(t, "after a restart", one, "lb2", "no: they failed")
		two.Holds(t.Context(), "default")
		set("up")
		expectVerdict(t, "tried again", one, "lb2", "yes")
		blame()
		set("down")
		set("up")
		expectVerdict(t, "a cause was found and mended", one, "lb2", "yes")

		stop()
		if err := os.WriteFile(n.dirs["lb2"]+"/failed-moves.json", []byte(`{"default": "th`), 0o600); err != nil {
			t.Fatal(err)
		}
		two, _ = n.start(t, "lb2", nil)
		set("up")
		expectVerdict(t, "with a damaged file", one, "lb2", "yes")
	})
}

// A report of several messages arrives with Refresh, and has what the examination has just found.
func TestRefreshOfLargeReport(t *testing.T) {
	var more strings.Builder
	r := rand.New(rand.NewPCG(1, 1))
	for i := range 500 {
		fmt.Fprintf(&more, "[[virtual]]\nname = \"s%d\"\naddress = \"192.0.2.10:%d\"\nreal = [{ address = \"192.0.2.11\" }]\n", r.Uint64(), 1000+i)
	}
	in := inputOf(t, "up", more.String())
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		one, _ := n.start(t, "lb1", nil)
		two, _ := n.start(t, "lb2", func(context.Context, Examination) Obstacles {
			return Obstacles{webKey: {Level: core.ServesNobody, Why: "a firewall"}}
		})
		one.Set(in)
		two.Set(in)
		time.Sleep(examineEvery / 20)
		one.Refresh(t.Context())
		if size := len(two.own.Load().encoded); size < 3*partSize {
			t.Errorf("only %d bytes", size)
		}
		expectVerdict(t, "after Refresh", one, "lb2", "unknown: web: a firewall")
	})
}

func TestRefreshBesideHangingKernel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, _ := newNetwork(t).start(t, "lb1", func(context.Context, Examination) Obstacles { <-t.Context().Done(); return nil })
		one.Set(inputOf(t, "up", ""))
		began := time.Now()
		if one.Refresh(t.Context()); time.Since(began) > time.Second {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}

func FuzzReport(f *testing.F) {
	f.Add(newReport(map[string]core.Ability{"a": {Services: []core.Service{{Key: "b", Level: 9}, {Key: "a", Level: core.ServesAll}}}}).encoded)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		groups, _ := decodeReport(encoded)
		for _, a := range groups {
			all := directors{"lb1": {Services: []core.Service{{Key: "a", Level: core.ServesAll}}}, "lb2": a}
			for name := range all {
				if value, _ := all.verdict(name); value == "" {
					t.Error("no verdict")
				}
			}
		}
	})
}
