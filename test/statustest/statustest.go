// Package statustest has the example statuses that the tests of several commands share. Only tests import it.
package statustest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
)

// Now is the time of all examples.
var Now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// Ago returns a time before Now.
func Ago(d time.Duration) time.Time { return Now.Add(-d) }

// Real is a real server that was checked 2 s ago.
func Real(address, state, reason string, weight, active, inactive uint32) status.Real {
	ok := state == status.StateUp
	return status.Real{
		Address: address, Forward: "dr", State: state, Verdict: state, Reason: reason,
		Weight: weight, Configured: 1, InKernel: true, Active: active, Inactive: inactive,
		Since: Ago(3 * time.Hour),
		Check: status.Check{
			Type: "http", Target: address, Good: 100,
			Last: &status.CheckResult{OK: ok, Reason: reason, At: Ago(2 * time.Second), Seconds: 0.003},
		},
	}
}

// New returns the status of a single active director.
func New(virtuals ...status.Virtual) status.Status {
	return status.Status{
		Version: "1.2.3", PID: 4711, Started: Ago(3*time.Hour + 5*time.Minute), Active: true, Ready: true,
		Config:   status.Config{File: "/etc/ipvsd/ipvsd.toml", Hash: "abc", Loaded: Ago(2 * time.Hour), Reloads: map[string]uint64{"ok": 1}},
		Kernel:   status.Kernel{Programmed: true, Synced: Ago(time.Second), Drifts: map[string]uint64{}},
		Virtuals: virtuals,
		Addresses: []status.Address{
			{Address: "192.168.0.105", Interface: "eth0", State: status.AddressAdded, Since: Ago(3 * time.Hour), Announced: 5},
		},
	}
}

// Web returns the virtual service "web".
func Web(reals ...status.Real) status.Virtual {
	v := status.Virtual{Name: "web", Service: "192.168.0.105:80/tcp", Scheduler: "wlc", Reals: reals}
	for _, r := range reals {
		v.Up = v.Up || r.State == status.StateUp
		v.Fallback = v.Fallback || r.State == status.StateFallback
	}
	return v
}

// LongReason is wider than a terminal.
const LongReason = "Get \"http://192.168.0.102:80/ldirector.html\": net/http: timeout awaiting response headers (Client.Timeout exceeded while awaiting headers)"

// Held is a real server that a person holds back and whose check is bad.
func Held(address, state, reason string, active uint32) status.Real {
	r := Real(address, state, reason, 0, active, 0)
	r.Verdict, r.InKernel = status.StateDown, state == status.StateDraining || state == status.StateMaintenance
	r.Hold = &status.Override{Since: r.Since}
	return r
}

// States are the cases that the golden files of package render show, and their exit status.
func States() map[string]struct {
	Status status.Status
	Code   int
} {
	type state = struct {
		Status status.Status
		Code   int
	}
	up1 := Real("192.168.0.101:80", status.StateUp, "status 200", 1, 12, 40)
	up2 := Real("192.168.0.102:80", status.StateUp, "status 200", 1, 11, 38)
	down2 := Real("192.168.0.102:80", status.StateDown, "connection refused", 0, 0, 3)
	down2.Since = Ago(12 * time.Second)
	down1 := Real("192.168.0.101:80", status.StateDown, LongReason, 0, 0, 0)
	down1.InKernel = false
	out := map[string]state{
		"all-up":      {New(Web(up1, up2)), 0},
		"one-down":    {New(Web(up1, down2)), 2},
		"long-reason": {New(Web(down1, up2)), 2},
	}
	out["clients-fail"] = state{*ClientsFail(), 2}

	local := Real("127.0.0.1:80", status.StateFallback, "no real server is up", 1, 4, 9)
	local.Since, local.Check = time.Time{}, status.Check{}
	out["fallback"] = state{New(Web(down1, down2, local)), 2}

	start := New(Web(
		status.Real{Address: "192.168.0.101:80", Forward: "dr", State: status.StateUnknown, Configured: 1},
		status.Real{Address: "192.168.0.102:80", Forward: "dr", State: status.StateUnknown, Configured: 1, Weight: 1, InKernel: true, Active: 7},
	))
	start.Ready, start.Kernel = false, status.Kernel{}
	start.Addresses = nil
	out["start"] = state{start, 2}

	tls := func(address string, left time.Duration) status.Real {
		r, until := Real(address, status.StateUp, "status 200", 1, 1, 0), Ago(-left)
		r.Check.Type, r.Check.CertUntil = "https", &until
		return r
	}
	late := tls("192.168.0.104:443", -3*24*time.Hour)
	late.State, late.Reason = status.StateDown, "certificate has expired or is not yet valid"
	out["certificates"] = state{New(Web(
		tls("192.168.0.101:443", 63*24*time.Hour), tls("192.168.0.102:443", 13*24*time.Hour), tls("192.168.0.103:443", 30*time.Hour), late,
	)), 2}

	v6 := Web(
		Real("[2001:db8:1234:5678:9abc:def0:1234:5678]:65535", status.StateUp, "status 200", 100, 100000, 4000000),
		Real("[fd00::102]:80", status.StateUp, "status 200", 1, 0, 0),
	)
	v6.Name, v6.Service = "web6", "[fd00::105]:80/tcp"
	mark := Web(Real("192.168.0.101:0", status.StateUp, "echo reply", 1, 0, 0))
	mark.Name, mark.Service, mark.Scheduler = "fwmark 1", "fwmark 1/ipv4", "rr"
	out["ipv6-and-fwmark"] = state{New(v6, mark), 0}

	off := Real("192.168.0.103:80", status.StateUnchecked, "", 1, 3, 3)
	off.Since, off.Check = time.Time{}, status.Check{Type: "off"}
	leaving := Real("192.168.0.104:80", status.StateLeaving, "removed from the configuration, finishing its connections", 0, 2, 1)
	leaving.Since, leaving.Check, leaving.Configured = time.Time{}, status.Check{}, 0
	out["unchecked-and-leaving"] = state{New(Web(off, leaving)), 0}

	asked := Real("192.168.0.102:80", status.StateUp, "asked for a drain; connection refused; it counts as down at 12:13:00 unless it is back", 0, 2, 1)
	asked.Since, asked.DrainStatusUntil, asked.AgentDrains = Ago(2*time.Minute), new(Now.Add(13*time.Minute)), true
	asked.WeightReason, asked.Check.Last.OK, asked.Check.Last.Reason = "asked for a drain", false, "connection refused"
	out["leaves-by-itself"] = state{New(Web(up1, asked)), 0}

	out["held-back"] = state{New(Web(up1, Held("192.168.0.102:80", status.StateDraining, "drain by root on loadb1: kernel update; 3 connections left, drain ends at 12:30:00 at the latest", 3)),
		Web(up1, Held("192.168.0.102:80", status.StateDrained, "drain by root on loadb1; its connections have ended", 0),
			Held("192.168.0.103:80", status.StateDisabled, "disable by root on loadb2", 0),
			Held("192.168.0.104:80", status.StateMaintenance, "maintenance_dir has the file /etc/ipvsd/maintenance/192.168.0.104", 0))), 0}

	backup, damped := up2, Real("192.168.0.103:80", status.StateUp, "status 200", 0, 1, 0)
	backup.Weight, backup.Tier, backup.WeightReason = 0, 2, "backup, not needed: earlier tiers have 1 up"
	damped.Damped, damped.WeightReason = true, "flapping: more than 5 failures within 10m0s, out until it is stable for 10m0s (3m20s left)"
	kept := Real("192.168.0.101:80", status.StateDown, "timeout after 5s waiting for the answer", 1, 100, 3)
	kept.WeightReason = "kept in service by fail_open"
	few, open := Web(up1, Real("127.0.0.1:80", status.StateFallback, "too few real servers are up: 1, and min_up is 2", 1, 0, 0)), Web(up1, kept)
	open.FailOpen = "fail_open: 3 of 4 real servers fail and are kept in service, for 9m0s more at most"
	out["pool"] = state{New(Web(up1, backup, damped), few, open), 2}

	commented, plain := Web(up1), Web(up1)
	commented.Comment = "the shop"
	plain.Name = "plain"
	out["comment"] = state{New(commented, plain), 0}

	const lists = "file /run/ipvsd/web.json"
	found := up2
	found.Source, found.Added = lists, Ago(5*time.Hour)
	discovered, broken, silent := Web(up1, found), Web(found), Web()
	discovered.Discovery = &status.Discovery{Source: lists, Servers: 1, Read: Ago(time.Second)}
	broken.Discovery = &status.Discovery{
		Source: lists, Servers: 1, Held: 1, Read: Ago(time.Hour), Failed: Ago(50 * time.Minute), Error: "line 2: unexpected end of JSON input",
		Refused: []string{"192.0.2.7:81: use forward = \"nat\""},
	}
	silent.Discovery = &status.Discovery{Source: "dns web.example.org", Failed: Ago(time.Minute), Error: "the list is empty"}
	out["discovered"] = state{New(discovered), 0}
	out["discovery-fails"] = state{New(broken, silent), 2}

	hurt := New(Web(up1, up2))
	hurt.Active = false
	hurt.Config.Error = "/etc/ipvsd/ipvsd.toml:12: virtual \"web\": unknown key \"sheduler\"; did you mean \"scheduler\"?\n/etc/ipvsd/ipvsd.toml:31: weight: -1 is below 0"
	hurt.Kernel = status.Kernel{
		Programmed: true, Synced: Ago(90 * time.Second), Foreign: 1,
		Error:  "-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 1: no such file or directory",
		Drifts: map[string]uint64{"service_missing": 2, "real_changed": 10, "real_missing": 0},
	}
	hurt.Addresses = append(hurt.Addresses,
		status.Address{Address: "192.168.0.106", Interface: "eth0", State: status.AddressOwn},
		status.Address{Address: "10.9.9.9", State: status.AddressMissing, Error: "no interface has a subnet for it; name one with [[vip]] interface"},
	)
	out["not-well"] = state{hurt, 2}

	blind := New(Web(up1, down2))
	blind.Kernel.ReadError = "read the table: operation not permitted"
	for i := range blind.Virtuals[0].Reals {
		r := &blind.Virtuals[0].Reals[i]
		r.InKernel, r.Weight, r.Active, r.Inactive = false, 0, 0, 0
	}
	out["kernel-not-read"] = state{blind, 2}

	evil := New(Web(Real("192.168.0.101:80", status.StateUp, "body \x1b[2J\x1b]0;owned\x07 has\nlines \u202e", 1, 0, 0)))
	out["terminal-sequences"] = state{evil, 0}

	out["empty"] = state{func() status.Status { st := New(); st.Addresses = nil; return st }(), 0}

	out["addresses-only"] = state{New(), 0}

	var many []status.Virtual
	for i := range 200 {
		address := fmt.Sprintf("10.1.%d.%d:8080", i/100, i%100)
		r := Real(address, status.StateUp, "connected", 1, uint32(i*i*7), uint32(i))
		if i%5 == 0 {
			r = Real(address, status.StateDown, "no route to host", 0, 0, 0)
		}
		v := Web(r, Real("10.1.9.9:8080", status.StateUp, "connected", 1, 1, 1))
		v.Name, v.Service = fmt.Sprintf("service-%03d", i), fmt.Sprintf("192.168.%d.%d:443/tcp", i/100, i%100)
		many = append(many, v)
	}
	out["many"] = state{New(many...), 2}
	for name, c := range clusterStates() {
		out[name] = c
	}
	for name, s := range out {
		Complete(&s.Status, Now)
		out[name] = s
	}
	return out
}

// ClientsFail is a farm with names, in which the clients of web2 fail although its check passes.
func ClientsFail() *status.Status {
	st := New(Web(Real("192.168.0.101:80", "up", "status 200", 1, 12, 40), Real("192.168.0.102:80", "up", "status 200", 1, 0, 38)))
	v := &st.Virtuals[0]
	v.Reals[0].Name, v.Reals[1].Name = "web1", "web2"
	v.ClientsFail = &status.ClientFailure{
		Since: Now, Reals: []string{"192.168.0.102:80"},
		Reason: "their connections to 192.168.0.105:80 go to 192.168.0.102:80 by dr, but the handshake doesn't complete",
		Cure:   `most likely the real server lacks the VIP 192.168.0.105, or doesn't listen on it: run "ipvsd realserver status" there`,
	}
	Complete(&st, Now)
	return &st
}

// ClusterOf is two directors, of which loadb1 tells; holder has the group web.
func ClusterOf(holder string) status.Status {
	st := New(Web(
		Real("192.168.0.101:80", status.StateUp, "status 200", 1, 12, 40),
		Real("192.168.0.102:80", status.StateUp, "status 200", 1, 11, 38),
	))
	c := &cluster.Status{
		Name: "loadb1", Profile: "standard",
		Members: []cluster.Member{
			{Name: "loadb1", Address: "192.168.0.103:7946", State: "alive", Since: Ago(3 * time.Hour), Self: true, Priority: 100},
			{Name: "loadb2", Address: "192.168.0.104:7946", State: "alive", Since: Ago(2 * time.Hour), Priority: 90},
		},
		Groups: []cluster.GroupStatus{{
			Name: "web", State: "standby", Holder: holder, Term: 7, Reason: "loadb2 is active", Code: "holder-known",
			Since: Ago(2 * time.Hour), Addresses: []string{"192.168.0.105/24"},
		}},
		Sync:        cluster.Sync{Enabled: true, Running: true, ID: 5, Interface: "eth0"},
		Transitions: map[string]uint64{"standby": 1},
	}
	st.Cluster, st.Active = c, holder == "loadb1"
	for i := range c.Members {
		if c.Members[i].Name == holder {
			c.Members[i].Active = []string{"web"}
		}
	}
	a := &st.Addresses[0]
	*a = status.Address{Address: "192.168.0.105/24", Interface: "eth0", State: status.AddressAdded, Since: Ago(time.Minute)}
	switch holder {
	case "loadb1":
		c.Groups[0].State, c.Groups[0].Since, c.Groups[0].Reason = "active", Ago(time.Minute), "adverts received from every director, none is active"
	case "":
		c.Groups[0].Since, c.Groups[0].Reason = Ago(12*time.Second), "only 1 of 3 directors are connected, not the majority"
		c.Groups[0].Code = "no-majority"
		*a = status.Address{Address: a.Address, State: status.AddressMissing, Error: "no director holds it: " + c.Groups[0].Reason}
	default:
		*a = status.Address{Address: a.Address, State: status.AddressElsewhere, Holder: holder}
	}
	return st
}

// LastFailover is a failover with all phases.
var LastFailover = cluster.Failover{
	At: Ago(time.Minute), Reason: "no advert from loadb2 for 604 ms",
	Suspected: .301, Decided: .604, AddressUp: .606, Announced: .607,
}

type clusterState = struct {
	Status status.Status
	Code   int
}

func clusterStates() map[string]clusterState {
	dead := ClusterOf("loadb1")
	dead.Cluster.Members[1].State, dead.Cluster.Members[1].Since, dead.Cluster.Members[1].Error = "dead", Ago(59*time.Second), "no answer to 3 probes"
	dead.Cluster.Groups[0].Reason, dead.Cluster.Groups[0].Last = LastFailover.Reason, &LastFailover

	nobody := ClusterOf("")
	nobody.Cluster.Members[1].State, nobody.Cluster.Members[1].Error = "silent", "connect: no route to host"
	nobody.Cluster.Members = append(nobody.Cluster.Members, cluster.Member{Address: "192.168.0.106:7946", State: "absent", Error: "connection refused"})
	nobody.Cluster.Sync = cluster.Sync{Enabled: true, ID: 5, Interface: "eth1", Error: "there is no interface eth1; name one with [cluster.sync] interface"}
	nobody.Cluster.Problems = []string{"192.168.0.107:7946 has another key: its messages can't be read; compare the key files with `ipvsd cluster keys`"}
	nobody.Cluster.Notes = []string{"web: the address also answers from 02:00:00:00:00:01, which is not the director that holds it: does a real server lack `ipvsd realserver setup`?"}

	groups := ClusterOf("loadb1")
	groups.Cluster.Groups = append(groups.Cluster.Groups, cluster.GroupStatus{
		Name: "mail", State: "standby", Holder: "loadb2", Term: 123456, Reason: "loadb2 is active", Since: Ago(2 * time.Hour),
	})
	groups.Cluster.Members[1].Active, groups.Cluster.Members[1].Skew = []string{"mail"}, true
	groups.Cluster.Members = append(groups.Cluster.Members, cluster.Member{Name: "loadb3", Address: "192.168.0.106:7946", State: "left", Since: Ago(time.Hour)})
	groups.Cluster.Groups[0].Last = &cluster.Failover{At: Ago(time.Minute), Reason: "handed over by loadb2", AddressUp: .0021, Announced: .0034}
	groups.Addresses = append(groups.Addresses, status.Address{Address: "192.168.0.109/24", State: status.AddressElsewhere, Holder: "loadb2"})
	groups.Cluster.Sync = cluster.Sync{}

	long := ClusterOf("loadb1")
	long.Cluster.Name = "director-1.balancers.example.org"
	long.Cluster.Members[0].Name = long.Cluster.Name
	long.Cluster.Members[1].Error = strings.Repeat("\x1b[2J long ", 20)
	for i := range 20 {
		name := fmt.Sprintf("a-group-with-a-long-name-%d", i)
		long.Cluster.Members[0].Active = append(long.Cluster.Members[0].Active, name)
		long.Cluster.Groups = append(long.Cluster.Groups, cluster.GroupStatus{
			Name: name, State: "standby", Holder: long.Cluster.Name, Term: 1 << 31, Reason: strings.Repeat("why ", 30), Since: Ago(time.Hour),
		})
	}
	return map[string]clusterState{
		"cluster-active":    {ClusterOf("loadb1"), 0},
		"cluster-standby":   {ClusterOf("loadb2"), 0},
		"cluster-peer-dead": {dead, 2},
		"cluster-nobody":    {nobody, 2},
		"cluster-groups":    {groups, 2},
		"cluster-long":      {long, 0},
	}
}

// Complete sets the fields of a hand-written status that a director derives from the others.
func Complete(s *status.Status, now time.Time) {
	if s.Problems != nil {
		return
	}
	for i := range s.Virtuals {
		v := &s.Virtuals[i]
		v.Serving = slices.ContainsFunc(v.Reals, func(r status.Real) bool { return r.Weight > 0 && (r.State != status.StateDown || r.Passing) })
		if s.Kernel.ReadError != "" {
			v.Serving = v.Up
		}
	}
	if c := s.Cluster; c != nil && c.Details == nil {
		for _, text := range c.Problems {
			c.Details = append(c.Details, cluster.Problem{Text: text})
		}
	}
	if d := s.Doctor; d != nil && d.Error != "" && d.Outages == nil {
		d.Outages = []status.Outage{{Reason: d.Error, Cure: d.Cure}}
	}
	s.Diagnose(now)
}
