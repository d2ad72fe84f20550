package migration

import (
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// pairMonitors are Prometheus and the check of Nagios, set up with the blocks of the migration page.
type pairMonitors struct {
	*managedPair
	prometheus *scenario.Prometheus
	nagios     []string
}

func (p *managedPair) startMonitors(moreJobs string) *pairMonitors {
	block := func(name string) string { return scenario.ShellBlock(p.t, "docs/migrating-from-ldirectord.md", name) }
	p.onBoth(block("pair-metrics") + block("pair-nrpe"))
	p.onBoth(`sed -i 's/^allowed_hosts=.*/allowed_hosts=192.168.0.1/' /etc/nagios/nrpe.cfg; install -d -o nagios /run/nagios
		nrpe -c /etc/nagios/nrpe.cfg -d`)
	setting := func(key string) string {
		return regexp.MustCompile(key + ` +(.*)`).FindStringSubmatch(block("pair-nagios"))[1]
	}
	m := &pairMonitors{managedPair: p}
	m.nagios = strings.Fields(strings.ReplaceAll(setting("command_line"), "$HOSTADDRESS$", setting("address")))
	config := "global: {evaluation_interval: 15s}\n" + block("pair-prometheus") + moreJobs
	m.prometheus = scenario.StartPrometheus(p.t, p.client, `count(up{job="ipvsd-web"}) == 2`, config)
	m.stayQuiet()
	return m
}

func (m *pairMonitors) query(text string) (list []scenario.Series) {
	m.t.Helper()
	m.prometheus.MustAsk("query", url.Values{"query": {text}}, &struct{ Result *[]scenario.Series }{&list})
	return list
}

func (m *pairMonitors) awaitNagios(want int) {
	m.t.Helper()
	var out string
	if !scenario.Poll(time.Minute, func() bool {
		var err error
		out, err = m.client.Try(m.nagios...)
		return farm.ExitStatus(m.t, err) == want
	}) {
		m.t.Fatalf("the check of Nagios doesn't exit with %d: %s", want, out)
	}
}

// stayQuiet checks that no alert has fired, and that none is pending, which would fire later.
func (m *pairMonitors) stayQuiet() {
	m.t.Helper()
	m.awaitNagios(0)
	time.Sleep(30 * time.Second) // a scrape, and then an evaluation
	m.prometheus.Rules()
	if up := m.query(`up{job="ipvsd-web"} == 1`); len(up) != 1 {
		m.t.Errorf("one director must answer: %v", up)
	}
	if alerts := m.query(`ALERTS{job="ipvsd-web"} or last_over_time(ALERTS{alertstate="firing"}[1h])`); len(alerts) > 0 {
		m.t.Errorf("the healthy pair has alerts: %v", alerts)
	}
}

// raiseAlarm checks that both monitors report a pair without a daemon.
func (m *pairMonitors) raiseAlarm() {
	m.t.Helper()
	time.Sleep(time.Minute) // the delay of the alert
	m.await("the alert fires", func() bool {
		return len(m.query(`ALERTS{alertname="IpvsdAllDirectorsDown",alertstate="firing",job="ipvsd-web"}`)) == 1
	})
	m.awaitNagios(2)
}
