package main

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// All hosts share the lab's one processor, so it can't show what several
// processors add. It can show what several network cards add, if those of the
// directors are slow enough to be the limit.
const cardSpeed = 1 // Mbit/s

const routedVIP = "203.0.113.10"

// routedFile is the file of all four directors.
const routedFile = `
[cluster]
join = ["192.0.2.11:7946", "192.0.2.12:7946", "192.0.2.13:7946", "192.0.2.14:7946"]
insecure = true
sync = { enabled = false }
[[group]]
name = "edge"
vips = ["` + routedVIP + `"]
holders = "all"
[[virtual]]
address = "` + routedVIP + `:80"
scheduler = "mh"
scheduler_flags = ["mh-port", "mh-fallback"]
real = [{ address = "192.0.2.21" }, { address = "192.0.2.22" }]
`

// benchScale measures the requests per second that 1, 2 and 4 active directors
// behind a router forward.
func benchScale(b *bench) {
	net := lab.New(b.stage)
	client, router := net.Routed()
	for i := range 2 {
		realServer(net.Behind(fmt.Sprintf("web%d", i+1), 21+i), routedVIP)
	}
	var directors []*lab.Host
	for i := range 4 {
		h := net.Behind(fmt.Sprintf("lb%d", i+1), 11+i)
		h.Private("/etc/ipvsd", "/run/ipvsd", "/var/lib/ipvsd")
		b.stage.must(h.Do(func() error { return os.WriteFile("/etc/ipvsd/ipvsd.toml", []byte(routedFile), 0o600) }))
		h.Run("tc", "qdisc", "add", "dev", "eth0", "root", "netem", "rate", fmt.Sprintf("%dmbit", cardSpeed), "limit", "10000")
		h.Start(b.ipvsd, "director")
		directors = append(directors, h)
	}
	for _, h := range directors {
		lab.Eventually(b.stage, h.Name+" has the address", func() bool {
			return slices.Contains(h.Addrs("lo"), netip.MustParsePrefix(routedVIP+"/32"))
		})
	}

	var rates []float64
	for _, n := range []int{1, 2, 4} {
		route := []string{"ip", "route", "replace", routedVIP}
		for _, h := range directors[:n] {
			route = append(route, "nexthop", "via", h.Addr("4").String())
		}
		router.Run(route...)
		rates = append(rates, requestRate(client))
	}
	gain := rates[2] / rates[0]
	b.report.row(row{
		what: "requests/s of 1, 2 and 4 active directors", ours: fmt.Sprintf("%.0f, %.0f, %.0f", rates[0], rates[1], rates[2]),
		peer: "4 directors to 1", ratio: gain, bar: "≥ 3.5 ×", pass: gain >= 3.5,
	})
	b.report.note("the limit is the network card of each director, which sends %d Mbit/s here", cardSpeed)
}

// requestRate has many clients that each send one request after the other, and
// returns how many are answered in a second.
func requestRate(client *lab.Host) float64 {
	const clients, settle, span = 64, 3 * time.Second, 10 * time.Second
	url := "http://" + routedVIP + "/?" + strings.Repeat("x", 1200) // fills a packet
	var answered atomic.Int64
	var stop atomic.Bool
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			for !stop.Load() {
				if _, err := client.Get(url, 10*time.Second); err == nil {
					answered.Add(1)
				}
			}
		})
	}
	time.Sleep(settle)
	before := answered.Load()
	time.Sleep(span)
	n := answered.Load() - before
	stop.Store(true)
	wg.Wait()
	return float64(n) / span.Seconds()
}
