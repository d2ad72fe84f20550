package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/statustest"

	"github.com/prometheus/common/expfmt"
)

// grafanaFarm is a situation, and what the dashboard must show for it. Numbers are named "title: legend".
type grafanaFarm struct {
	name     string
	series   []promSeries
	selected string         // the variable job; all clusters by default
	red      map[string]int // all other fault tiles must show a green 0
	unknown  bool           // they must have neither a value nor a color instead
	counts   map[string]int
	timeline map[string]string // by job: the color of the virtual service web
}

func TestGrafanaFarms(t *testing.T) {
	const a, b = "ipvsd-a", "ipvsd-b"
	active := func(states ...string) *status.Status { return webDirector("loadb1", states) }
	standby := func(states ...string) *status.Status { return webDirector("loadb2", states) }
	pair := func(states ...string) []promSeries { return scrapeJob(t, a, active(states...), standby(states...)) }
	healthyB := scrapeJob(t, b, active("up"), standby("up"))
	outage := append(pair("down", "down"),
		promSeries{`ALERTS{job="ipvsd-a",alertname="IpvsdVirtualServiceDown",alertstate="firing",severity="critical"}`, "1"})
	outageTiles := map[string]int{"Virtual services down: down": 1, "Real servers down: down": 2, "Alerts firing: alerts": 1}

	replica := active("up", "down")
	replica.Virtuals[0].Exclusive = true
	agent := active("up", "down")
	agent.Virtuals[0].Reals[1].AgentDrains = true
	weightless := active("up")
	weightless.Virtuals[0].Serving = false
	alone := statustest.New(active("up").Virtuals...)
	otherGroup := active("down")
	otherGroup.Cluster.Groups[0].Name = "mail"

	for _, farm := range []grafanaFarm{
		{
			name: "100 healthy servers", series: pair(slices.Repeat([]string{"up"}, 100)...),
			counts: map[string]int{
				"Directors that answer: answer": 2, "Groups with one active director: one active": 1,
				"Virtual services up: up": 1, "Real servers up: up": 100, "Real servers up: all": 100,
			},
			timeline: map[string]string{a: "green"},
		},
		{
			name: "outage", series: outage, red: outageTiles,
			counts:   map[string]int{"Virtual services up: up": 0, "Real servers up: up": 0},
			timeline: map[string]string{a: "red"},
		},
		{
			name: "outage beside a healthy cluster", series: slices.Concat(outage, healthyB), red: outageTiles,
			counts:   map[string]int{"Virtual services up: up": 1, "Virtual services up: all": 2},
			timeline: map[string]string{a: "red", b: "green"},
		},
		{name: "only the healthy cluster", series: slices.Concat(outage, healthyB), selected: b, timeline: map[string]string{b: "green"}},
		{name: "drains", series: pair("up", "draining", "drained", "disabled", "maintenance"), timeline: map[string]string{a: "green"}},
		{
			name: "drained servers that pass their checks, and a backup", series: scrapeJob(t, a, capacityOf("serves drained drained backup")),
			counts:   map[string]int{"Real servers up: up": 1, "Real servers up: all": 3},
			timeline: map[string]string{a: "green"},
		},
		{name: "drain by an agent", series: scrapeJob(t, a, agent), timeline: map[string]string{a: "green"}},
		{name: "replica", series: scrapeJob(t, a, replica), timeline: map[string]string{a: "green"}},
		{name: "down on the standby", series: scrapeJob(t, a, active("up"), standby("down")), timeline: map[string]string{a: "green"}},
		{
			name: "down on one of two active directors", series: scrapeJob(t, a, active("up"), otherGroup),
			red:      map[string]int{"Virtual services down: down": 1, "Real servers down: down": 1},
			counts:   map[string]int{"Real servers up: up": 0, "Real servers up: all": 1},
			timeline: map[string]string{a: "red"},
		},
		{
			name: "healthy servers without weight", series: scrapeJob(t, a, weightless),
			red:      map[string]int{"Virtual services down: down": 1},
			counts:   map[string]int{"Virtual services up: up": 0},
			timeline: map[string]string{a: "red"},
		},
		{
			name: "fallback", series: pair("down", "fallback"),
			red:      map[string]int{"Real servers down: down": 1, "Fallback, fail-open, clients fail: fallback": 1},
			timeline: map[string]string{a: "orange"},
		},
		{
			name: "clients of a single director fail", series: scrapeJob(t, a, statustest.ClientsFail()),
			red:      map[string]int{"Fallback, fail-open, clients fail: clients fail": 1},
			counts:   map[string]int{"Groups with one active director: one active": noData},
			timeline: map[string]string{a: "dark-red"},
		},
		{
			name: "split brain", series: scrapeJob(t, a, active("up"), active("up")),
			red:      map[string]int{"VIP faults: split brain": 1},
			timeline: map[string]string{a: "green"},
		},
		{
			name: "dead standby", series: scrapeJob(t, a, active("up"), nil),
			red:      map[string]int{"Directors down: down": 1},
			timeline: map[string]string{a: "green"},
		},
		{
			name: "no active director", series: scrapeJob(t, a, webDirector("", []string{"up"}), nil), unknown: true,
			red: map[string]int{"Directors down: down": 1, "VIP faults: no director": 1, "VIP faults: missing": 1},
		},
		{
			name: "dead cluster beside a healthy one", series: slices.Concat(scrapeJob(t, a, nil, nil), healthyB), unknown: true,
			red:      map[string]int{"Directors down: down": 2},
			timeline: map[string]string{b: "green"},
		},
		{name: "standby without a daemon", series: withStoppedStandby(scrapeJob(t, a, &alone, nil)), timeline: map[string]string{a: "green"}},
		{
			name: "pair without any daemon", series: slices.Concat(withStoppedStandby(scrapeJob(t, a, nil, nil)), healthyB), unknown: true,
			red:      map[string]int{"Directors down: down": 1},
			timeline: map[string]string{b: "green"},
		},
		{name: "no data", unknown: true},
	} {
		t.Run(farm.name, func(t *testing.T) {
			evaluatePromQL(t, farm.series, append(farm.checkTiles(t), farm.timelineQuery(t)))
		})
	}
}

// checkTiles checks the colors of the expected numbers, and returns the queries that must give these numbers.
func (f grafanaFarm) checkTiles(t *testing.T) []promQuery {
	t.Helper()
	unseen := map[string]int{}
	maps.Copy(unseen, f.red)
	maps.Copy(unseen, f.counts)
	var list []promQuery
	for _, p := range grafanaPanels(t, "stat") {
		for _, target := range p.Targets {
			name := p.Title + ": " + target.LegendFormat
			value, named := unseen[name]
			delete(unseen, name)
			want := "text"
			switch {
			case f.red[name] > 0:
				want = "red"
			case named:
			case p.Options.ColorMode == "none":
				continue
			case f.unknown:
				value = noData
			default:
				want = "green"
			}
			if got := p.tileColor(value); got != want {
				t.Errorf("%q shows %d in the color %s, want %s", name, value, got, want)
			}
			query := f.query(target.Expr)
			if value != noData {
				query.Want = []promSample{{"{}", value}}
			}
			list = append(list, query)
		}
	}
	for name := range unseen {
		t.Errorf("no tile shows %q", name)
	}
	return list
}

func (f grafanaFarm) timelineQuery(t *testing.T) promQuery {
	t.Helper()
	panels := grafanaPanels(t, "state-timeline")
	p := panels[slices.IndexFunc(panels, func(p grafanaPanel) bool { return p.Title == "Virtual services" })]
	query := f.query(p.Targets[0].Expr)
	for job, color := range f.timeline {
		for value, state := range p.timelineStates(t) {
			if state.Color == color {
				query.Want = append(query.Want, promSample{fmt.Sprintf(`{job=%q,virtual="web"}`, job), value})
			}
		}
	}
	return query
}

func (f grafanaFarm) query(expr string) promQuery {
	return promQuery{Expr: strings.NewReplacer("$job", cmp.Or(f.selected, "ipvsd.*"), "$virtual", ".*").Replace(expr)}
}

// webDirector returns the status of loadb1, with a real server in each of the states. Only those that are up pass their check.
func webDirector(holder string, states []string) *status.Status {
	var reals []status.Real
	for i, state := range states {
		reals = append(reals, statustest.Real(fmt.Sprintf("10.0.0.%d:80", i+1), state, "", 1, 0, 0))
	}
	web := statustest.Web(reals...)
	web.Serving = web.Up || web.Fallback
	st := statustest.ClusterOf(holder)
	st.Virtuals = []status.Virtual{web}
	return &st
}

// scrapeJob returns what Prometheus stores for the directors of a cluster. nil is a director that doesn't answer.
func scrapeJob(t *testing.T, job string, directors ...*status.Status) []promSeries {
	t.Helper()
	var list []promSeries
	for i, st := range directors {
		target := fmt.Sprintf(`{job=%q,instance="lb%d",`, job, i+1)
		if st == nil {
			list = append(list, promSeries{"up" + target + "}", "0"})
			continue
		}
		list = append(list, promSeries{"up" + target + "}", "1"})
		var scrape strings.Builder
		if err := api.NewMetrics("test").Write(&scrape, expfmt.NewFormat(expfmt.TypeTextPlain), *st); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(scrape.String(), "\n") {
			if !strings.HasPrefix(line, "ipvsd_") {
				continue
			}
			space := strings.LastIndex(line, " ")
			name, labels, _ := strings.Cut(line[:space], "{")
			list = append(list, promSeries{name + target + cmp.Or(labels, "}"), line[space+1:]})
		}
	}
	return list
}

// withStoppedStandby adds the label of a pair under heartbeat or Pacemaker.
func withStoppedStandby(list []promSeries) []promSeries {
	for i := range list {
		list[i].Series = strings.Replace(list[i].Series, "{", `{standby_daemon="stopped",`, 1)
	}
	return list
}

// These are parts of a test file for promtool.
type (
	promSeries struct {
		Series string `json:"series"`
		Values string `json:"values"`
	}
	promQuery struct {
		Expr string       `json:"expr"`
		Want []promSample `json:"exp_samples"`
	}
	promSample struct {
		Labels string `json:"labels"`
		Value  int    `json:"value"`
	}
)

func evaluatePromQL(t *testing.T, series []promSeries, queries []promQuery) {
	t.Helper()
	test := map[string]any{"interval": "1m", "input_series": series, "promql_expr_test": queries}
	text, err := json.Marshal(map[string]any{"tests": []any{test}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "test", "rules", file)
}
