package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// group_by is that of docs/alerts.md. The short group_interval can only add notifications.
// The lab's clock is never synchronized, and the doctor says so.
const alertmanagerFile = `
route:
  receiver: others
  group_by: [alertname, job]
  group_wait: 30s
  group_interval: 30s
  routes:
    - {matchers: [check=clock], receiver: nobody}
    - {matchers: [team=web], receiver: web}
receivers:
  - {name: nobody}
  - {name: web, webhook_configs: [{url: "http://127.0.0.1:9000/", send_resolved: false}]}
  - {name: others, webhook_configs: [{url: "http://127.0.0.1:9000/", send_resolved: false}]}
`

const labeledTargets = `
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [prometheus-alerts.yml]
alerting: {alertmanagers: [{static_configs: [{targets: ["127.0.0.1:9093"]}]}]}
scrape_configs:
  - job_name: ipvsd-web
    static_configs:
      - {targets: ["192.168.0.111:9117"], labels: {team: web, host: loadb1}}
      - {targets: ["192.168.0.112:9117"], labels: {team: web, host: loadb2}}
`

// pager receives the notifications of Debian's Alertmanager.
type pager struct {
	t  *testing.T
	mu sync.Mutex
	// pages has a line for each notification, such as "warning IpvsdDirectorDown 1". The number counts its alerts.
	pages []string
}

func startPager(t *testing.T, h *lab.Host) *pager {
	p := &pager{t: t}
	listener, err := h.Listen("tcp", "127.0.0.1:9000")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: p}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	dir := t.TempDir()
	file := filepath.Join(dir, "alertmanager.yml")
	farm.WriteFile(t, file, alertmanagerFile, 0o600)
	farm.LogOnFailure(t, "alertmanager", h.Start("/usr/bin/prometheus-alertmanager", "--config.file="+file, "--storage.path="+dir,
		"--cluster.listen-address=", "--web.listen-address=127.0.0.1:9093"))
	return p
}

func (p *pager) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var n struct {
		Receiver     string
		CommonLabels map[string]string
		Alerts       []any
	}
	if err := json.NewDecoder(r.Body).Decode(&n); err != nil {
		p.t.Error(err)
	}
	if n.Receiver != "web" {
		p.t.Errorf("an alert lacks the team: %v", n.Alerts)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pages = append(p.pages, fmt.Sprint(n.CommonLabels["severity"], " ", n.CommonLabels["alertname"], " ", len(n.Alerts)))
}

// want waits, and then checks the notifications since the last call. They are given in alphabetical order.
func (p *pager) want(when string, wait time.Duration, want ...string) {
	p.t.Helper()
	time.Sleep(wait)
	p.mu.Lock()
	defer p.mu.Unlock()
	if got := slices.Sorted(slices.Values(p.pages)); !slices.Equal(got, want) {
		p.t.Errorf("%s: notified of %q, want %q", when, got, want)
	}
	p.pages = nil
}

// allow removes one such notification, if there is one.
func (p *pager) allow(page string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.pages, page); i >= 0 {
		p.pages = slices.Delete(p.pages, i, i+1)
	}
}

func awaitScrape(p *scenario.Prometheus, host string) {
	query := url.Values{"query": {`time() - timestamp(up{host="` + host + `"}) < 3`}}
	scraped := func() bool {
		var list []scenario.Series
		p.MustAsk("query", query, &struct{ Result *[]scenario.Series }{&list})
		return len(list) > 0
	}
	if !scenario.Poll(time.Minute, scraped) {
		p.T.Fatalf("Prometheus doesn't scrape %s", host)
	}
}

// TestAlertmanager counts the notifications for everyday work and for faults.
// The targets' labels differ, so a notification about the whole cluster lists a copy for each director.
func TestAlertmanager(t *testing.T) {
	// The longest "for" of these alerts, a scrape, two evaluations, group_wait, and time to notice the fault.
	const patience = 150 * time.Second
	c := farm.NewCluster(t, 2)
	file := func(i int) string {
		return "[http]\nlisten = \":9117\"\n" + c.Head(i, scenario.Relaxed) + `
			[[virtual]]
			name = "web"
			address = "192.168.0.105:80"
			real = ["192.168.0.101", "192.168.0.102"]
			check = { type = "connect", interval = "5s" }`
	}
	c.StartWith(file)
	one, two := c.Directors[0], c.Directors[1]
	p := startPager(t, c.Client)
	prometheus := scenario.StartPrometheus(t, c.Client, "sum(up) == 2", labeledTargets)

	for i, web := range c.Webs {
		one.Must("drain", c.Node(i, false), "--wait")
		web.Close()
		time.Sleep(30 * time.Second)
		web.Reopen()
		one.Must("enable", c.Node(i, false), "--wait")
	}
	for _, d := range c.Directors {
		awaitScrape(prometheus, d.Name) // a scrape before the daemon is active again would look like a failover
		d.StopWith(syscall.SIGUSR2, 10*time.Second)
		d.LaunchReady()
	}
	p.want("a deploy and a restart", patience)

	c.Webs[0].Close()
	p.want("a dead server", patience, "warning IpvsdRealServerDown 2")
	one.Host.Run("iptables", "-I", "INPUT", "-p", "tcp", "--dport", "9117", "-j", "DROP")
	p.want("the active director isn't scraped", patience, "warning IpvsdDirectorDown 1")
	one.Host.Run("iptables", "-D", "INPUT", "1")
	c.Webs[1].Close()
	p.want("all servers are dead", patience, "critical IpvsdVirtualServiceDown 1", "warning IpvsdRealServerDown 4")
	c.Webs[0].Reopen()
	c.Webs[1].Reopen()
	p.want("their repair", 30*time.Second)

	one.Must("failover")
	p.want("a planned failover", 90*time.Second, "info IpvsdFailover 1")
	two.PowerOff()
	time.Sleep(100 * time.Second)
	two.Host.Heal()
	two.LaunchReady()
	time.Sleep(90 * time.Second)
	p.allow("warning IpvsdDirectorDown 1") // it may end within group_wait
	p.want("a reboot of the active director", 0, "info IpvsdFailover 2")
	two.PowerOff()
	p.want("a dead director", patience+time.Minute, "warning IpvsdDirectorDown 1", "warning IpvsdMemberLost 1")
}
