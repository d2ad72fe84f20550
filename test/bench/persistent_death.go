package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// Two real servers with persistence, and an interval in seconds.
const (
	persistentIPVSD = `[director]
state_dir = %q
[[virtual]]
address = "192.0.2.100:80"
persistence = "5m"
check = { type = "http", request = "/check", interval = "%ds", timeout = "2s" }
real = ["192.0.2.11", "192.0.2.12"]
`
	persistentLdirectord = `supervised=yes
quiescent=yes
checkinterval=%d
negotiatetimeout=2
virtual=192.0.2.100:80
	real=192.0.2.11:80 gate
	real=192.0.2.12:80 gate
	persistent=300
	protocol=tcp
	service=http
	request="check"
`
)

// benchPersistentDeath counts the requests that fail when the server of a persistent client is killed right after its check.
func benchPersistentDeath(b *bench) {
	s := b.site()
	client := s.net.Host("client", "192.0.2.3/24")
	_, webs := s.twoServers()
	for _, w := range webs {
		w.Page("/check", 200, "ok")
	}
	failed := func(daemon *lab.Proc) int {
		defer s.end(daemon)
		return s.killAfterCheck(client, webs)
	}
	for _, interval := range []int{2, 10} {
		file := s.write("ipvsd.toml", fmt.Sprintf(persistentIPVSD, filepath.Join(s.dir, "state"), interval))
		ours := failed(s.director.Start(s.ipvsdArgs(file)...))

		s.director.SetSysctl("net.ipv4.vs.expire_quiescent_template", "1") // otherwise its clients stay with the dead server
		file = s.write("ldirectord.cf", fmt.Sprintf(persistentLdirectord, interval))
		peer := failed(s.director.Start("/usr/sbin/ldirectord", file, "start"))

		ratio := float64(ours) / float64(peer)
		b.report.row(row{
			what: fmt.Sprintf("failed requests of 50 a second, checks every %d s: the server of a persistent client is killed", interval),
			ours: fmt.Sprint(ours), peer: fmt.Sprint("ldirectord ", peer), ratio: ratio, bar: "≤ 1.1 ×", pass: ratio <= 1.1,
		})
	}
}

// killAfterCheck returns how many requests of the client fail until it has the other server.
func (s *site) killAfterCheck(client *lab.Host, webs []*lab.Web) int {
	url := "http://" + vip.String() + "/"
	used := -1
	lab.Eventually(s.b.stage, "the client has a server", func() bool {
		name, _ := client.Get(url, time.Second)
		used = slices.IndexFunc(webs, func(w *lab.Web) bool { return w.Name == name })
		return used >= 0
	})
	victim, other := webs[used], webs[1-used]
	checks := victim.Count("/check")
	lab.Eventually(s.b.stage, "two more checks", func() bool { return victim.Count("/check") >= checks+2 })
	load := client.Load(url)
	time.Sleep(100 * time.Millisecond) // the check gets its answer
	victim.Close()
	defer victim.Reopen()
	lab.Eventually(s.b.stage, "the client has the other server", func() bool { return load.Report().Servers[other.Name].Count > 0 })
	return len(load.Stop().Failed)
}
