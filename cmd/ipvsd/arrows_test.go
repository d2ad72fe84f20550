package main

import (
	"os/exec"
	"strings"
	"testing"
)

const module = "github.com/ipvsd/ipvsd/"

// arrows says which packages of ours each package may import. A package that
// isn't named may import none.
var arrows = map[string][]string{
	"checker":        {"checker/command", "cluster/icmp", "cluster/worker", "realserver/host"},
	"cluster":        {"cluster/core", "cluster/gossip", "cluster/icmp", "cluster/vip", "cluster/worker"},
	"cluster/gossip": {"cluster/worker", "realserver/host"},
	"cluster/icmp":   {"realserver/host"},
	"cluster/vip":    {"cluster/worker", "realserver/host"},
	"cmd/ipvsd": {
		"checker", "cluster", "cluster/gossip", "cluster/vip", "cluster/worker", "cmd/ipvsd/internal/control",
		"cmd/ipvsd/internal/daemon", "cmd/ipvsd/internal/explain", "cmd/ipvsd/internal/initfile", "cmd/ipvsd/internal/instance",
		"cmd/ipvsd/internal/interrupt", "cmd/ipvsd/internal/ldcommand", "cmd/ipvsd/internal/ldlog", "cmd/ipvsd/internal/probe",
		"cmd/ipvsd/internal/render", "cmd/ipvsd/internal/rights", "cmd/ipvsd/internal/shadow", "cmd/ipvsd/internal/toolchain",
		"cmd/ipvsd/terminal", "director", "director/api", "director/config", "director/config/convert",
		"director/config/convert/heartbeat", "director/config/convert/ipvsadm", "director/config/convert/keepalived",
		"director/config/convert/ldirectord", "director/discovery", "director/discovery/orchestrator", "director/doctor",
		"director/event", "director/firewall", "director/ipvs", "director/member", "director/override", "director/reload",
		"director/rollout", "director/snat", "director/status", "director/sysctl", "director/table", "realserver", "realserver/host",
		"test/demo", "test/lab", "cmd/ipvsd/internal/pair", "cmd/ipvsd/internal/advice", "cmd/ipvsd/internal/adopt",
		"cmd/ipvsd/internal/clean",
	},
	"cmd/ipvsd/internal/clean": {
		"cluster/vip", "director", "director/api", "director/doctor", "director/firewall", "director/ipvs", "director/member",
		"director/snat", "director/sysctl", "director/table", "realserver", "realserver/host",
	},
	"cmd/ipvsd/internal/adopt":   {"cluster", "cluster/vip", "director/api", "director/config", "director/doctor", "director/member", "realserver"},
	"cmd/ipvsd/internal/control": {"director/api", "director/reload", "director/status"},
	"cmd/ipvsd/internal/daemon": {
		"checker", "cluster/vip", "cluster/worker", "cmd/ipvsd/internal/memory", "cmd/ipvsd/internal/probe",
		"cmd/ipvsd/internal/render", "cmd/ipvsd/internal/shadow", "director", "director/api", "director/config", "director/discovery",
		"director/doctor", "director/event", "director/firewall", "director/ipvs", "director/member", "director/override",
		"director/reload", "director/rollout", "director/snat", "director/status", "director/sysctl", "director/table",
		"realserver/host",
	},
	"cmd/ipvsd/internal/explain": {
		"cmd/ipvsd/internal/render", "cmd/ipvsd/terminal", "director/config", "director/event", "director/status", "director/table",
	},
	"cmd/ipvsd/internal/initfile": {
		"checker", "cluster/gossip", "cluster/vip", "cmd/ipvsd/internal/control", "cmd/ipvsd/internal/rights", "cmd/ipvsd/terminal",
		"director/api", "director/config", "director/config/convert/ldirectord", "director/firewall", "realserver/host",
	},
	"cmd/ipvsd/internal/instance": {"realserver/host"},
	"cmd/ipvsd/internal/ldcommand": {
		"checker", "cluster/worker", "cmd/ipvsd/internal/control", "cmd/ipvsd/internal/daemon", "cmd/ipvsd/internal/instance",
		"cmd/ipvsd/internal/interrupt", "cmd/ipvsd/internal/ldlog", "cmd/ipvsd/internal/memory", "director", "director/config",
		"director/config/convert", "director/config/convert/emit", "director/override",
		"director/config/convert/ldirectord", "director/ipvs", "director/reload", "director/status", "director/table", "realserver/host",
		"director/sysctl",
	},
	"cmd/ipvsd/internal/ldlog": {
		"checker", "cluster/worker", "director/config", "director/notify", "director/table", "realserver/host",
	},
	"cmd/ipvsd/internal/memory": {"cluster/worker"},
	"cmd/ipvsd/internal/advice": {
		"cmd/ipvsd/internal/control", "cmd/ipvsd/internal/instance", "cmd/ipvsd/internal/pair", "director/api", "director/config", "realserver",
	},
	"cmd/ipvsd/internal/pair": {
		"cmd/ipvsd/internal/rights", "director/api", "director/config", "director/config/convert/ldirectord", "director/doctor",
		"director/status", "realserver", "realserver/host",
	},
	"cmd/ipvsd/internal/probe": {
		"checker", "cluster/worker", "director", "director/api", "director/config", "director/ipvs", "director/table",
	},
	"cmd/ipvsd/internal/render": {
		"cmd/ipvsd/internal/pair",
		"cluster", "cmd/ipvsd/terminal", "director/api", "director/config", "director/doctor", "director/status", "director/table",
	},
	"cmd/ipvsd/internal/rights": {"checker", "director/config", "realserver/host"},
	"cmd/ipvsd/internal/shadow": {
		"cluster/worker", "director", "director/config", "director/config/convert/ldirectord", "director/status", "director/table",
	},
	"cmd/ipvsd/terminal": {"realserver/host"},
	"director": {
		"checker", "cluster", "cluster/core", "cluster/vip", "cluster/worker", "director/config", "director/discovery", "director/event",
		"director/firewall", "director/internal/ability", "director/internal/clients/deadconns", "director/internal/clients/liveness",
		"director/internal/clients/locate", "director/internal/clients/served", "director/internal/clients/watch",
		"director/internal/gate", "director/internal/kernel/conns", "director/internal/kernel/owntable", "director/internal/peers",
		"director/internal/peers/problems", "director/internal/peers/withdrawal", "director/internal/peers/writers",
		"director/internal/round/decide", "director/internal/round/facts", "director/internal/round/reconcile",
		"director/internal/round/expire", "director/internal/round/report", "director/internal/state", "director/internal/trackweight",
		"director/member", "director/notify", "director/override",
		"director/pool", "director/snat", "director/status", "director/sysctl", "director/table", "realserver/host",
	},
	"director/api": {
		"cluster", "cluster/gossip", "cluster/worker", "director/event", "director/override", "director/reload", "director/rollout",
		"director/internal/caller", "director/status", "realserver/host",
	},
	"director/config": {
		"checker", "cluster/gossip", "cluster/vip", "director/pool", "director/table", "realserver/host",
	},
	"director/config/convert":           {"cluster/core", "director/config", "director/config/convert/emit", "realserver/host"},
	"director/config/convert/emit":      {"realserver/host"},
	"director/config/convert/heartbeat": {"director/config/convert", "director/config/convert/emit"},
	"director/config/convert/ipvsadm":   {"director/config/convert", "director/config/convert/emit"},
	"director/config/convert/keepalived": {
		"checker", "director/config/convert", "director/config/convert/emit", "director/internal/stopscript", "director/internal/trackweight",
	},
	"director/config/convert/ldirectord": {
		"checker", "director/config", "director/config/convert", "director/config/convert/emit", "director/table", "realserver/host",
	},
	"director/discovery": {
		"cluster/worker", "director/config", "director/internal/authorities", "director/internal/state", "director/table", "realserver/host",
	},
	"director/discovery/orchestrator": {"director/internal/authorities", "realserver/host"},
	"director/doctor": {
		"checker", "cluster/core", "cluster/gossip", "cluster/icmp", "cluster/vip", "cluster/worker", "director/config",
		"director/discovery", "director/firewall", "director/internal/ability", "director/internal/kernel/conns",
		"director/internal/kernel/conntrack", "director/internal/kernel/counters", "director/internal/kernel/packet", "director/ipvs",
		"director/member", "director/status", "director/sysctl", "director/table", "realserver", "realserver/host",
		"director/internal/clients/watch", "director/config/convert", "director/config/convert/keepalived",
		"director/internal/stopscript",
	},
	"director/internal/stopscript": {"director/config/convert", "realserver/host"},
	"director/event":               {"cluster/worker", "director/table", "realserver/host"},
	"director/firewall": {
		"cluster/worker", "director/config", "director/internal/kernel/nft", "director/internal/kernel/sockopt", "director/table", "realserver/host",
	},
	"director/internal/ability": {
		"checker", "cluster", "cluster/core", "cluster/gossip", "cluster/vip", "cluster/worker", "director/config", "director/firewall",
		"director/internal/peers", "director/internal/round/decide", "director/internal/state", "director/table", "realserver/host",
	},
	"director/internal/authorities": {"checker"},
	"director/internal/caller":      {},
	"director/internal/clients/deadconns": {
		"checker", "cluster/vip", "cluster/worker", "director/internal/connsync/records", "director/internal/kernel/conns",
		"director/internal/kernel/packet", "director/table", "realserver/host",
	},
	"director/internal/clients/liveness": {
		"checker", "cluster/vip", "cluster/worker", "director/config", "director/internal/kernel/counters",
		"director/internal/kernel/packet", "director/internal/kernel/sockopt", "director/table",
	},
	"director/internal/clients/locate": {"director/internal/kernel/conns", "director/status", "director/table"},
	"director/internal/clients/movecheck": {
		"cluster/core", "cluster/gossip", "cluster/vip", "cluster/worker", "director/config", "director/internal/clients/served",
		"director/internal/peers", "director/table",
	},
	"director/internal/clients/served": {
		"cluster/vip", "cluster/worker", "director/internal/kernel/conns", "director/internal/kernel/counters",
		"director/internal/kernel/packet", "director/table",
	},
	"director/internal/clients/watch": {
		"checker", "cluster/worker", "director/config", "director/event", "director/firewall", "director/internal/clients/served",
		"director/internal/kernel/conntrack", "director/internal/kernel/packet", "director/status", "director/table", "realserver/host",
	},
	"director/internal/connsync/compare": {"director/table"},
	"director/internal/connsync/mirror": {
		"cluster/worker", "director/internal/connsync/compare", "director/internal/connsync/records", "director/internal/kernel/conns",
		"director/internal/kernel/counters", "director/table",
	},
	"director/internal/connsync/records": {"cluster/worker", "director/internal/kernel/conns", "director/table", "realserver/host"},
	"director/internal/connsync/relay": {
		"cluster/worker", "director/internal/connsync/records", "director/internal/connsync/udpsockets",
		"director/internal/kernel/counters", "director/internal/kernel/nft", "director/internal/kernel/packet",
		"realserver/host/tc", "director/ipvs/syncd", "director/table", "realserver/host",
	},
	"director/internal/connsync/stream":     {"cluster/worker", "director/internal/connsync/compare"},
	"director/internal/connsync/udpsockets": {"realserver/host"},
	"director/internal/gate": {
		"checker", "cluster", "cluster/core", "cluster/vip", "cluster/worker", "director/config", "director/doctor",
		"director/internal/ability", "director/internal/round/decide", "director/member", "director/override", "director/pool",
		"director/table", "realserver/host",
	},
	"director/internal/kernel/conns":     {"director/table", "realserver/host"},
	"director/internal/kernel/conntrack": {"director/firewall", "director/internal/kernel/nft", "realserver/host"},
	"director/internal/kernel/counters":  {"director/internal/kernel/conns", "director/table"},
	"director/internal/kernel/nft":       {"director/table", "realserver/host"},
	"director/internal/kernel/owntable":  {"director/config", "director/table"},
	"director/internal/kernel/packet":    {"realserver/host"},
	"director/internal/kernel/sockopt":   {"director/table"},
	"director/internal/peers":            {"cluster/gossip"},
	"director/internal/peers/problems": {
		"cluster/gossip", "cluster/worker", "director/config", "director/internal/peers", "director/status",
	},
	"director/internal/peers/withdrawal": {
		"cluster", "cluster/core", "director/config", "director/event", "director/internal/round/facts", "director/member",
		"director/override", "director/table",
	},
	"director/internal/peers/writers": {
		"cluster/worker", "director/config", "director/internal/peers", "director/internal/state", "director/override", "director/table",
	},
	"director/internal/round/decide": {
		"checker", "cluster", "cluster/core", "director/config", "director/internal/clients/liveness", "director/override",
		"director/pool", "director/table",
	},
	"director/internal/round/expire": {
		"checker", "director/config", "director/internal/kernel/conns", "director/internal/round/decide", "director/internal/round/facts",
		"director/table",
	},
	"director/internal/round/facts": {
		"checker", "director/config", "director/event", "director/internal/clients/liveness", "director/internal/round/decide",
		"director/member", "director/override", "director/pool", "director/table",
	},
	"director/internal/round/reconcile": {
		"cluster/worker", "director/config", "director/internal/clients/locate", "director/internal/clients/served",
		"director/internal/kernel/owntable", "director/internal/round/decide", "director/internal/round/facts",
		"director/internal/state", "director/snat", "director/table", "realserver/host",
	},
	"director/internal/round/report": {
		"checker", "director/config", "director/discovery", "director/event", "director/internal/round/decide",
		"director/internal/round/facts", "director/internal/round/reconcile", "director/notify", "director/override", "director/pool",
		"director/status", "director/table",
	},
	"director/internal/state": {"cluster/worker", "director/config", "realserver/host"},
	"director/ipvs":           {"director/internal/kernel/sockopt", "director/table", "realserver/host"},
	"director/ipvs/ipvstest":  {"director/table"},
	"director/ipvs/syncd": {
		"cluster/worker", "director/internal/connsync/udpsockets", "director/internal/kernel/conns", "director/table", "realserver/host",
	},
	"director/ipvs/syncd/syncdtest": {"director/ipvs/syncd"},
	"director/ipvs/transfer": {
		"cluster/worker", "director/internal/clients/served", "director/internal/connsync/records", "director/internal/connsync/relay",
		"director/internal/kernel/conns", "realserver/host/tc", "director/ipvs/syncd", "director/table", "realserver/host",
	},
	"director/member": {
		"checker", "cluster", "cluster/core", "cluster/gossip", "cluster/vip", "cluster/worker", "director/config", "director/event",
		"director/internal/ability", "director/internal/caller", "director/internal/clients/movecheck", "director/internal/connsync/mirror",
		"director/internal/connsync/records", "director/internal/connsync/relay", "director/internal/connsync/stream", "director/internal/kernel/conns",
		"director/internal/kernel/owntable", "realserver/host/tc", "director/internal/peers", "director/internal/state",
		"director/ipvs/syncd", "director/ipvs/transfer", "director/notify", "director/override", "director/status", "director/sysctl",
		"director/firewall", "director/table", "realserver/host",
	},
	"director/notify": {
		"checker", "checker/command", "cluster/worker", "director/config", "director/internal/authorities", "director/status", "director/table",
	},
	"director/override": {
		"cluster/gossip", "cluster/worker", "director/config", "director/event", "director/internal/peers", "director/internal/state",
		"director/status", "director/table", "realserver/host",
	},
	"director/pool": {"checker"},
	"director/reload": {
		"checker/command", "cluster/core", "cluster/worker", "director/config", "director/internal/gate", "director/status",
		"realserver/host",
	},
	"director/rollout": {
		"cluster", "cluster/core", "cluster/gossip", "cluster/worker", "director/config", "director/internal/peers", "director/override",
		"director/reload", "realserver/host",
	},
	"director/snat":   {"director/config", "director/internal/kernel/nft", "director/table", "realserver/host"},
	"director/status": {"cluster", "cluster/core", "cluster/worker", "director/config", "director/table", "realserver/host"},
	"director/sysctl": {
		"cluster/worker", "director/config", "director/internal/kernel/conns", "director/internal/kernel/counters",
		"director/internal/state", "director/table", "realserver/host",
	},
	"docs/gen":           {"director/config", "director/config/convert", "director/status"},
	"realserver":         {"realserver/host", "realserver/host/tc"},
	"realserver/host/tc": {"realserver/host"},
	"test/bench": {
		"checker", "director/api", "director/ipvs", "director/status", "director/table", "test/lab",
	},
	"test/browser/director": {"cluster", "director/api", "director/event", "director/override", "director/status", "test/statustest"},
	"test/demo": {
		"cluster", "cmd/ipvsd/terminal", "deploy/routing", "director/api", "director/status", "director/table", "test/lab",
	},
	"test/internal/scenario": {"cluster/core", "director/status", "test/internal/farm", "test/lab"},
	"test/internal/farm": {
		"cluster", "director/api", "director/ipvs", "director/status", "director/table", "test/internal/builds", "test/lab",
	},
	"test/internal/systemd": {"director/status", "test/lab"},
	"test/lab":              {"realserver/host"},
	"test/lab/labexec":      {"test/lab"},
	"test/statustest":       {"cluster", "director/status"},
}

// TestArrows checks which packages of ours each package imports.
func TestArrows(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}}:{{range .Imports}} {{.}}{{end}}`, module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		pkg, imports, _ := strings.Cut(strings.TrimSpace(line), ":")
		pkg = strings.TrimPrefix(pkg, module)
		allowed := map[string]bool{}
		for _, a := range arrows[pkg] {
			allowed[module+a] = true
		}
		for imp := range strings.FieldsSeq(imports) {
			if strings.HasPrefix(imp, module) && !allowed[imp] {
				t.Errorf("%s may not import %s", pkg, strings.TrimPrefix(imp, module))
			}
		}
	}
}
