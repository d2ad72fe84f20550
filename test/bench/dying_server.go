package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// Two real servers with round robin. ipvsd and keepalived check at the same interval, in seconds; HAProxy at its default, 2 s.
const (
	dyingIPVSD = `
[[virtual]]
address = "192.0.2.100:80"
scheduler = "rr"
check = { interval = "%[1]ds", timeout = "2s" }
real = [{ address = "192.0.2.11" }, { address = "192.0.2.12" }]
`
	dyingKeepalived = `virtual_server 192.0.2.100 80 {
  delay_loop %[1]d
  lb_algo rr
  lb_kind DR
  protocol TCP
  real_server 192.0.2.11 80 {
    TCP_CHECK {
      retry 0
      connect_timeout 2
    }
  }
  real_server 192.0.2.12 80 {
    TCP_CHECK {
      retry 0
      connect_timeout 2
    }
  }
}
`
	dyingHAProxy = `defaults
  mode tcp
  timeout connect 1s
  timeout client 9s
  timeout server 9s
  retries 3
  option redispatch 1
listen web
  bind 192.0.2.100:80
  server web1 192.0.2.11:80 check
  server web2 192.0.2.12:80 check
`
)

// balancer is a program that balances two real servers.
type balancer struct {
	name  string
	start func() *lab.Proc
}

// balancers returns the three programs, for an interval of the checks in seconds.
func (s *site) balancers(interval int) []balancer {
	return []balancer{
		{"ipvsd", func() *lab.Proc {
			file := fmt.Sprintf("[director]\nstate_dir = %q\n%s", filepath.Join(s.dir, "state"), fmt.Sprintf(dyingIPVSD, interval))
			return s.director.Start(s.ipvsdArgs(s.write("ipvsd.toml", file))...)
		}},
		{"keepalived", func() *lab.Proc {
			return s.director.Start("/usr/sbin/keepalived", "--dont-fork", "--log-console", "--check",
				"--use-file", s.write("keepalived.conf", fmt.Sprintf(dyingKeepalived, interval)),
				"--pid", filepath.Join(s.dir, "keepalived.pid"), "--checkers_pid", filepath.Join(s.dir, "checkers.pid"))
		}},
		{"HAProxy", func() *lab.Proc {
			return s.director.Start("/usr/sbin/haproxy", "-db", "-f", s.write("haproxy.cfg", dyingHAProxy))
		}},
	}
}

// twoServers makes real servers for direct routing.
func (s *site) twoServers() (hosts []*lab.Host, webs []*lab.Web) {
	for i := range 2 {
		h := s.net.Host(fmt.Sprintf("web%d", i+1), fmt.Sprintf("192.0.2.%d/24", 11+i))
		h.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
		h.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
		h.AddAddr("lo", vip.String()+"/32")
		hosts, webs = append(hosts, h), append(webs, h.Web(":80", h.Name))
	}
	return hosts, webs
}

// benchDyingServer counts the requests that fail when one of two real servers dies.
func benchDyingServer(b *bench) {
	s := b.site()
	client := s.net.Host("client", "192.0.2.3/24")
	hosts, webs := s.twoServers()
	cut, heal := func() { hosts[0].Cut() }, func() { hosts[0].Heal() }
	for _, death := range []struct {
		what       string
		kill, mend func()
		most       int
		interval   int
	}{
		{"one of two real servers is killed", webs[0].Close, webs[0].Reopen, 5, 2},
		{"one of two real servers is killed", webs[0].Close, webs[0].Reopen, 5, 10},
		{"the machine of one dies", cut, heal, 1, 2},
		{"the machine of one dies", cut, heal, 1, 10},
	} {
		balancers := s.balancers(death.interval)
		failed, slowest := make([]int, len(balancers)), make([]time.Duration, len(balancers))
		for i, bal := range balancers {
			var counts []int
			for range b.few {
				r := s.suffer(bal, client, death.kill)
				death.mend()
				b.tell("%s, %s: %d failed, the slowest took %s", death.what, bal.name, len(r.Failed), r.Slowest)
				counts, slowest[i] = append(counts, len(r.Failed)), max(slowest[i], r.Slowest)
			}
			slices.Sort(counts)
			failed[i] = counts[len(counts)/2]
		}
		b.report.row(row{
			what: fmt.Sprintf("failed requests of 50 a second, checks every %d s: %s", death.interval, death.what),
			ours: fmt.Sprint(failed[0]),
			peer: fmt.Sprintf("keepalived %d, HAProxy %d", failed[1], failed[2]),
			bar:  fmt.Sprintf("≤ %d, in 1.5 s", death.most), pass: failed[0] <= death.most && slowest[0] <= 1500*time.Millisecond,
		})
		b.report.note("the slowest good request took %s, with HAProxy %s", ms(slowest[0]), ms(slowest[2]))
	}
}

// suffer starts a balancer, and returns what clients get from the death of a server until all are served again.
func (s *site) suffer(bal balancer, client *lab.Host, kill func()) lab.Report {
	p := bal.start()
	defer s.end(p)
	url := "http://" + vip.String() + "/"
	seen := map[string]bool{}
	lab.Eventually(s.b.stage, bal.name+" uses both servers", func() bool {
		if body, err := client.Get(url, time.Second); err == nil {
			seen[body] = true
		}
		return len(seen) == 2
	})
	load := client.Load(url, lab.Deadline(4*time.Second))
	time.Sleep(300*time.Millisecond + rand.N(200*time.Millisecond))
	began := time.Now()
	kill()
	time.Sleep(3 * time.Second) // ipvsd may let clients try the server again after 1.2 s
	for {
		all, latest := load.Report(), load.Between(time.Now().Add(-500*time.Millisecond), time.Now())
		if waiting := all.Sent - all.OK - len(all.Failed); waiting <= 1 && len(latest.Failed) == 0 {
			return load.Stop()
		}
		if time.Since(began) > 30*time.Second {
			s.b.stage.Fatalf("%s still uses the dead server:\n%s", bal.name, p.Output())
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// benchWatching measures what it costs to notice deaths between two checks, with 1,000 real servers.
func benchWatching(b *bench) {
	s := b.site()
	s.web()
	s.net.Bridge("outside")
	s.director.Attach("outside", "eth1", "198.51.100.1/24")
	client := s.net.Bare("client").Attach("outside", "eth0", "198.51.100.2/24")
	client.Route("192.0.2.0/24", "198.51.100.1")
	s.node.Route("198.51.100.0/24", "192.0.2.1")
	p := thousand
	p.interval = time.Hour
	share := func(watch bool) float64 {
		file := s.ipvsdFile(p)
		text, err := os.ReadFile(file)
		b.stage.must(err)
		s.write("ipvsd.toml", strings.Replace(string(text), "[director]\n", fmt.Sprintf("[director]\nwatch_between_checks = %t\n", watch), 1))
		daemon := s.director.Start(s.ipvsdArgs(file)...)
		defer s.end(daemon)
		time.Sleep(8 * time.Second) // until all have had their first check
		load := client.Load("http://" + p.vip(0).String() + "/")
		defer func() {
			if r := load.Stop(); r.OK == 0 || len(r.Failed) > 0 {
				b.stage.Fatalf("%v\n%s", r, daemon.Output())
			}
		}()
		return shareOfCore(4*time.Second, daemon.PID())
	}
	with, without := share(true), share(false)
	b.report.row(row{
		what: "processor for watching 1,000 real servers between checks", ours: percentOfCore(with - without),
		bar: "≤ 1 %", pass: with-without <= 0.01,
	})
	b.report.note("the whole daemon under traffic: %s, with watch_between_checks = false %s", percentOfCore(with), percentOfCore(without))
}
