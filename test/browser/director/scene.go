package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// hostileText is what a name, an answer or an operator's words may hold.
const hostileText = `<img src=x onerror="window.pwned=1"><script>window.pwned=1</script>"'&amp;` + "\u202e\u0000\x1b[31m"

func newStage(scene string, now time.Time) (*stage, error) {
	s := &stage{began: now, scene: scene}
	s.status = status.Status{
		Version: "test", PID: 4711, Started: now.Add(-uptime), Active: true, Ready: true,
		Config: status.Config{
			File: "/etc/ipvsd/ipvsd.toml", Hash: "5be1c1d0a9bd6f7a3b6d5a3c0e6f5f64c5c3b0c0ffee00000000002a0f3a0000", Loaded: now.Add(-20 * time.Hour),
			Reloads: map[string]uint64{},
		},
		Kernel: status.Kernel{Programmed: true, Synced: now, Drifts: map[string]uint64{}},
	}
	var virtuals, reals int
	switch {
	case scene == "pair":
		s.status.Virtuals = []status.Virtual{service("web", "192.0.2.10:80/tcp", "10.0.0", 2, now)}
		s.address("192.0.2.10/24")
	case scene == "shadow":
		s.status.Virtuals = []status.Virtual{service("web", "192.0.2.10:80/tcp", "10.0.0", 2, now)}
		s.status.Active = false
		s.status.Shadow = &status.Shadow{}
	case scene == "day":
		s.day(now)
	case scene == "night":
		s.night(now)
	case scene == "long":
		s.long(now)
	case scene == "hostile":
		s.hostile(now)
	default:
		if n, err := fmt.Sscanf(scene, "%dx%d", &virtuals, &reals); n != 2 || err != nil {
			return nil, fmt.Errorf("there is no scene %q", scene)
		}
		for v := range virtuals {
			s.status.Virtuals = append(s.status.Virtuals, service(fmt.Sprintf("service-%d", v+1), fmt.Sprintf("192.0.%d.%d:80/tcp", 2+v/250, v%250+1), fmt.Sprintf("10.%d.%d", v/250, v%250), reals, now))
			s.address(fmt.Sprintf("192.0.%d.%d/24", 2+v/250, v%250+1))
		}
		s.cluster(now)
	}
	return s, nil
}

func (s *stage) address(a string) {
	s.status.Addresses = append(s.status.Addresses, status.Address{Address: a, Interface: "eth0", State: status.AddressAdded, Since: s.began.Add(-9 * time.Hour)})
}

func service(name, address, net string, reals int, now time.Time) status.Virtual {
	v := status.Virtual{Name: name, Service: address, Scheduler: "wlc", Up: true}
	for i := range reals {
		r := status.Real{
			Address: fmt.Sprintf("%s.%d:80", net, 101+i), Forward: "dr", Configured: 100, Tier: 1, InKernel: true,
			Active: uint32(40 + 37*i%90), Inactive: uint32(90 + 53*i%120), Counters: status.Traffic{Connections: 120000},
			Check: status.Check{Type: "http", Target: fmt.Sprintf("%s.%d:80", net, 101+i), Good: uint64(uptime / checkInterval), Rise: 1, Fall: 2, Interval: 2},
		}
		heal(&r, now.Add(-time.Duration(40+i)*time.Hour))
		v.Reals = append(v.Reals, r)
	}
	return v
}

func heal(r *status.Real, at time.Time) {
	r.State, r.Verdict, r.Reason, r.Since, r.Weight, r.Hold = status.StateUp, status.StateUp, "status 200, the answer matches", at, r.Configured, nil
	r.Holds = nil
	r.Check.Last = &status.CheckResult{OK: true, Reason: r.Reason, At: at, Seconds: .0014}
	r.Check.Streak = 1
}

func fail(r *status.Real, reason string, at time.Time) {
	r.State, r.Verdict, r.Reason, r.Since, r.Weight = status.StateDown, status.StateDown, reason, at, 0
	r.Active, r.Inactive = 0, r.Inactive/4
	r.Check.Last = &status.CheckResult{Reason: reason, At: at, Seconds: .0008}
	r.Check.LastFailure, r.Check.Streak = r.Check.Last, -1
}

func hold(r *status.Real, state string, minutes int, at time.Time) {
	end := at.Add(time.Duration(minutes) * time.Minute)
	r.State, r.Weight, r.Since = state, 0, at
	wish := map[string]string{status.StateDraining: "drain", status.StateDisabled: "disable"}[state]
	r.Holds = []status.Override{{Wish: wish, By: "anna", Director: "loadb1", Reason: "new kernel", Since: at}}
	r.Hold = &r.Holds[0]
	r.Reason = "disabled by anna: new kernel"
	if state == status.StateDraining {
		r.Hold.Deadline = &end
		r.Reason = fmt.Sprintf("drained by anna: new kernel; %d connections are left", r.Active)
	}
}

func (s *stage) cluster(now time.Time) {
	s.status.Cluster = &cluster.Status{
		Name: "loadb1",
		Members: []cluster.Member{
			{Name: "loadb1", Address: "192.0.2.251:7946", State: "alive", Since: now.Add(-uptime), Self: true, Priority: 100, Active: []string{"main"}},
			{Name: "loadb2", Address: "192.0.2.252:7946", State: "alive", Since: now.Add(-9 * time.Hour), Priority: 90, Active: []string{}},
		},
		Groups: []cluster.GroupStatus{{
			Name: "main", State: "active", Holder: "loadb1", Term: 7, Reason: "no advert from loadb2 for 540 ms", Since: now.Add(-9 * time.Hour), Addresses: []string{},
			Last: &cluster.Failover{At: now.Add(-9 * time.Hour), From: "loadb2", Reason: "no advert from loadb2 for 540 ms", Suspected: .3, Decided: .54, AddressUp: .542, Announced: .543},
		}},
		Sync:        cluster.Sync{Enabled: true, Running: true, ID: 5, Interface: "eth0"},
		Transitions: map[string]uint64{"active": 1}, Problems: []string{}, Notes: []string{},
	}
}

// withCounts returns a copy of c in which the living directors have counted the real servers.
func withCounts(c cluster.Status, virtuals []status.Virtual) *cluster.Status {
	var count cluster.RealCount
	for _, v := range virtuals {
		for _, r := range v.Reals {
			switch r.Verdict {
			case status.StateUp:
				count.Up++
				count.All++
			case status.StateDown:
				count.All++
			}
		}
	}
	c.Members = slices.Clone(c.Members)
	for i, m := range c.Members {
		if m.State == "alive" {
			c.Members[i].Reals = &count
		}
	}
	return &c
}

const silentServer = "timeout after 2s while waiting for the answer"

// night is a farm with several faults.
func (s *stage) night(now time.Time) {
	for i, name := range []string{"web", "shop", "mail", "dns", "api"} {
		s.status.Virtuals = append(s.status.Virtuals, service(name, fmt.Sprintf("192.0.2.%d:%d/tcp", 10+i, []int{443, 443, 25, 53, 8443}[i]), fmt.Sprintf("10.0.%d", i), []int{4, 3, 2, 2, 6}[i], now))
		s.address(fmt.Sprintf("192.0.2.%d/24", 10+i))
	}
	for _, v := range s.status.Virtuals {
		port := v.Service[strings.Index(v.Service, ":"):strings.Index(v.Service, "/")]
		for i := range v.Reals {
			r := &v.Reals[i]
			r.Address = strings.TrimSuffix(r.Address, ":80") + port // direct routing can't change it
			r.Check.Type, r.Check.Target = "https", r.Address
			r.Name, r.Reason, r.Check.Last.Reason = fmt.Sprint(v.Name, i+1), "status 200", "status 200"
		}
	}
	web, shop, mail, dns, api := &s.status.Virtuals[0], &s.status.Virtuals[1], &s.status.Virtuals[2], &s.status.Virtuals[3], &s.status.Virtuals[4]
	fail(&web.Reals[2], silentServer, now.Add(-190*time.Second))
	web.Reals[3].Active = 31
	hold(&web.Reals[3], status.StateDraining, 24, now.Add(-6*time.Minute))
	for i := range mail.Reals {
		mail.Reals[i].Check.Type = "smtp"
		fail(&mail.Reals[i], "connection refused", now.Add(-time.Duration(100+i*9)*time.Second))
	}
	mail.Up, mail.Fallback, mail.Reason = false, true, "no real server is up"
	mail.Reals = append(mail.Reals, status.Real{Address: "127.0.0.1:25", Forward: "dr", State: status.StateFallback, Weight: 1, Configured: 1, InKernel: true, Reason: "no real server is up", Active: 3})
	hold(&shop.Reals[2], status.StateDisabled, 0, now.Add(-26*time.Minute))
	shop.Reals[2].Active, shop.Reals[2].Inactive, shop.Reals[2].InKernel = 0, 0, false
	web.Reals[3].Hold.By, web.Reals[3].Reason = "root", "drain by root on loadb1: new kernel; 31 connections left"
	shop.Reals[2].Hold.By, shop.Reals[2].Reason = "root", "disable by root on loadb1: new kernel"
	api.Reals[1].Weight, api.Reals[1].WeightReason, api.Reals[1].Since = 35, "slow start: 12s of 35s", now.Add(-12*time.Second)
	api.Reals[1].Check.Bad, api.Reals[1].Check.LastFailure = 14, &status.CheckResult{Reason: "status 503", At: now.Add(-50 * time.Second), Seconds: .003}
	dns.Service, dns.Scheduler = "192.0.2.13:53/udp", "rr"
	for i := range dns.Reals {
		dns.Reals[i].Active, dns.Reals[i].Check.Type = 0, "dns"
		dns.Reals[i].Reason, dns.Reals[i].Check.Last.Reason = "A 192.0.2.1", "A 192.0.2.1"
	}
	s.cluster(now)
	s.status.Cluster.Members = append(s.status.Cluster.Members, cluster.Member{Name: "loadb3", Address: "192.0.2.5:7946", State: "dead", Since: now.Add(-9 * time.Hour), Error: "can't connect: no route to host"})
	s.status.Cluster.Members[1].Skew = true
}

// long has long names, IPv6 addresses and large numbers.
func (s *stage) long(now time.Time) {
	const prefix = "2001:db8:1234:5678:9abc:def0:1234:"
	for i, name := range []string{"checkout_frontend_production_eu_central_1_blue", "[" + prefix + "1001]:65535/sctp"} {
		v := service(name, fmt.Sprintf("[%s100%d]:65535/sctp", prefix, i), "", 3-2*i, now)
		for j := range v.Reals {
			r := &v.Reals[j]
			r.Name = fmt.Sprintf("checkout%d.production.frankfurt.example.org", j)
			r.Address = fmt.Sprintf("[%s200%d]:65535", prefix, j)
			r.Weight, r.Configured = 32768, 65535
			r.Active, r.Inactive = 3_456_789, 5_678_901
		}
		fail(&v.Reals[0], silentServer, now)
		v.Reals[0].Check.Last.Sample = strings.Repeat("<h1>Error</h1>\n", 8)
		s.status.Virtuals = append(s.status.Virtuals, v)
		s.address(fmt.Sprintf("%s100%d/128", prefix, i))
	}
	hold(&s.status.Virtuals[0].Reals[1], status.StateDraining, 10, now)
	s.cluster(now)
	c := s.status.Cluster
	c.Name = "director1.loadbalancers.frankfurt.example.org"
	c.Members[0].Name = c.Name
	c.Members[0].Address = "[" + prefix + "3000]:7946"
	c.Members[0].Active = []string{"checkout_frontend_production", "checkout_backend_production"}
}

func (s *stage) hostile(now time.Time) {
	v := service("web "+hostileText, "192.0.2.10:80/tcp", "10.0.0", 3, now)
	v.Comment = hostileText
	fail(&v.Reals[0], "the answer is "+hostileText, now)
	v.Reals[0].Check.Last.Sample = hostileText
	hold(&v.Reals[1], status.StateDraining, 10, now)
	v.Reals[1].Hold.By, v.Reals[1].Hold.Reason = hostileText, hostileText
	deploy := status.Override{Wish: "drain", By: "deploy", Keep: true, Director: "loadb2", Since: v.Reals[1].Since}
	v.Reals[1].Holds = append(v.Reals[1].Holds, deploy)
	v.Reals[2].WeightReason = hostileText
	s.status.Virtuals = []status.Virtual{v}
	s.status.Config.Notes = []string{hostileText}
	s.address(hostileText)
	s.cluster(now)
	c := s.status.Cluster
	c.Name, c.Members[0].Name, c.Groups[0].Name, c.Groups[0].Reason = hostileText, hostileText, hostileText, hostileText
	c.Problems, c.Notes = []string{hostileText}, []string{hostileText}
	s.status.Config.Error, s.status.Config.File = hostileText, hostileText
}

// past is what the journal begins with.
func (s *stage) past() []event.Event {
	at := func(ago time.Duration) time.Time { return s.began.Add(-ago) }
	switch s.scene {
	case "hostile":
		return []event.Event{{Kind: event.Verdict, Time: s.began, Virtual: hostileText, Cause: hostileText, Text: hostileText, Steps: []string{hostileText}}}
	case "day":
		return s.dayEvents()
	case "night":
		return []event.Event{
			{Kind: event.Member, Time: at(9*time.Hour + time.Second), Text: "director loadb2 has a different configuration."},
			{Kind: event.Role, Time: at(9 * time.Hour), Group: "main", Before: "standby", After: "active", Cause: "no advert from loadb2 for 540 ms", Text: "This director became active for main: no advert from loadb2 for 540 ms.", Took: 543 * time.Millisecond},
			{Kind: event.Operator, Time: at(26 * time.Minute), Virtual: "shop", Text: "root disabled 10.0.1.103:443 of shop: new kernel.", Steps: []string{"-d -t 192.0.2.11:443 -r 10.0.1.103:443"}},
			{Kind: event.Operator, Time: at(6 * time.Minute), Virtual: "web", Text: "root drains 10.0.0.104:443 of web, for 30 min at most: new kernel.", Steps: []string{"-e -t 192.0.2.10:443 -r 10.0.0.104:443 -g -w 0"}},
			{Kind: event.Verdict, Time: at(190 * time.Second), Virtual: "web", Real: "10.0.0.103:443", Cause: silentServer, Text: "web3 (10.0.0.103:443) of web is down after 2 bad checks: " + silentServer + "; its weight went from 100 to 0.", Steps: []string{"-e -t 192.0.2.10:443 -r 10.0.0.103:443 -g -w 0"}, Took: 1700 * time.Microsecond},
			{Kind: event.Verdict, Time: at(109 * time.Second), Virtual: "mail", Real: "10.0.2.102:25", Cause: "connection refused", Text: "10.0.2.102:25 of mail is down after 2 bad checks: connection refused; its weight went from 100 to 0.", Steps: []string{"-e -t 192.0.2.12:25 -r 10.0.2.102:25 -g -w 0"}},
			{Kind: event.Virtual, Time: at(100 * time.Second), Virtual: "mail", Text: "mail is served by its fallback 127.0.0.1:25: no real server is up.", Steps: []string{"-a -t 192.0.2.12:25 -r 127.0.0.1:25 -g -w 1"}},
		}
	}
	return []event.Event{{Kind: event.Daemon, Time: at(uptime), Text: "The director started."}}
}
