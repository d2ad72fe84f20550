package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

// capacityOf returns an active director with a real server for each word. All but those that are down pass their checks.
func capacityOf(servers string) *status.Status {
	words := strings.Fields(servers)
	st := webDirector("loadb1", slices.Repeat([]string{status.StateUp}, len(words)))
	for i, word := range words {
		r := &st.Virtuals[0].Reals[i]
		r.Weight = 0
		switch word {
		case "serves":
			r.Weight = 1
		case "rising":
			r.Weight, r.Configured = 1, 100
		case "stands-in":
			r.Weight, r.Spare = 1, true
		case "backup":
			r.Spare = true
		case "drained-backup":
			r.State, r.Spare = status.StateDrained, true
		case "canary":
			r.Configured, r.Spare = 0, true
		case "leaves":
			r.AgentDrains = true
		case "suspended":
		case status.StateDown:
			r.State, r.Verdict = word, word
		default:
			r.State = word
		}
	}
	return st
}

// TestCapacity gives scrapes to the alert IpvsdFewRealServers, to Grafana and to the query in metrics.md.
func TestCapacity(t *testing.T) {
	rules := alerts(t)
	few := rules[slices.IndexFunc(rules, func(a alert) bool { return a.name == "IpvsdFewRealServers" })].expr
	panel := grafanaFarm{}.query(queries(t)["panel 16, Real servers up, query 1"]).Expr
	onPage := pageQueries(t)
	capacity := onPage[slices.IndexFunc(onPage, func(q string) bool { return strings.Contains(q, "configured_weight") })]

	var series []promSeries
	var firing, percents []promSample
	for servers, percent := range map[string]int{
		"serves drained draining disabled maintenance": 20,
		"serves leaves leaves down":                    25,
		"serves suspended suspended down":              25,
		"down down down down stands-in":                25,
		"serves down down down backup backup":          25,

		"serves leaves":                                                 50,
		"serves backup backup backup":                                   100,
		"serves drained-backup drained-backup":                          100,
		"serves canary canary canary":                                   100,
		"serves rising rising rising":                                   100,
		"drained drained drained drained stands-in stands-in stands-in": 75,
	} {
		job := "ipvsd " + servers
		series = append(series, scrapeJob(t, job, capacityOf(servers))...)
		sample := promSample{fmt.Sprintf("{job=%q}", job), percent}
		percents = append(percents, sample)
		if percent < 50 {
			firing = append(firing, sample)
		}
	}
	inPercent := func(expr string) string { return "round(100 * sum by (job) (" + expr + "))" }
	evaluatePromQL(t, series, []promQuery{{inPercent(few), firing}, {inPercent(panel), percents}, {inPercent(capacity), percents}})
}
