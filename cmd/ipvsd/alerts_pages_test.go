package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

// testRules runs promtool's tests on rules. The cases have the form of those in alerts_test.yml.
func testRules(t *testing.T, rules, cases string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"rules.yml": rules,
		"test.yml":  "rule_files: [rules.yml]\nevaluation_interval: 15s\ntests:\n" + cases,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	promtool(t, "test", "rules", filepath.Join(dir, "test.yml"))
}

var (
	instanceLabel = regexp.MustCompile(`instance="(\w+)"`)
	targetLabels  = regexp.MustCompile(`job="([^"]+)",instance="(\w+)"`)
	firingSample  = regexp.MustCompile(`\{labels: 'ALERTS\{(.*?)\}', value: 1\}`)
)

// hostsOf returns the directors that must have a copy of the alert with these labels: the one that it names, or else all of its job.
func hostsOf(labels, testCase string) (hosts []string) {
	if m := instanceLabel.FindStringSubmatch(labels); m != nil {
		return m[1:]
	}
	for _, m := range targetLabels.FindAllStringSubmatch(testCase, -1) {
		if strings.Contains(labels, `job="`+m[1]+`"`) && !slices.Contains(hosts, m[2]) {
			hosts = append(hosts, m[2])
		}
	}
	return hosts
}

// TestAlertsKeepLabels repeats the cases of each alert with targets that have one team, and each its own host name.
// The same alerts must fire, with the team. One that names no instance must have a copy for each director,
// or a silence for one host would mute it.
func TestAlertsKeepLabels(t *testing.T) {
	const nextCase = "  - interval: "
	cases := strings.Split(mustRead(t, prometheusDir+"alerts_test.yml"), nextCase)[1:]
	for _, a := range alerts(t) {
		if a.name == "IpvsdNoDirectorScraped" {
			continue // it has no target
		}
		firing := `ALERTS{alertname="` + a.name + `",alertstate="firing"}`
		isProven := false
		var labeled strings.Builder
		for _, c := range cases {
			if !strings.Contains(c, firing) {
				continue
			}
			copies := func(sample string) string {
				labels := firingSample.FindStringSubmatch(sample)[1]
				var list []string
				for _, host := range hostsOf(labels, c) {
					list = append(list, fmt.Sprintf(`{labels: 'ALERTS{%s,team="web",host=%q}', value: 1}`, labels, host))
				}
				isProven = isProven || len(list) > 1 || instanceLabel.MatchString(labels)
				return strings.Join(list, ", ")
			}
			for line := range strings.Lines(nextCase + c) {
				if strings.Contains(line, firing) {
					labeled.WriteString(firingSample.ReplaceAllStringFunc(line, copies))
				} else if !strings.Contains(line, "{expr:") {
					labeled.WriteString(instanceLabel.ReplaceAllString(line, `$0,team="web",host="$1"`))
				}
			}
		}
		if !isProven {
			t.Errorf("%s is about a whole cluster, so alerts_test.yml must fire it with two directors", a.name)
		}
		rule := fmt.Sprintf("groups: [{name: one, rules: [{alert: %s, expr: %q, for: %s, labels: {severity: %s}}]}]",
			a.name, a.expr, cmp.Or(a.after, "0s"), a.severity)
		testRules(t, rule, labeled.String())
	}
}

// story has the series of one job, and its critical alerts, each of which begins once.
type story struct {
	name   string
	series []string // as "lb1 metric{labels} values", with a value every 15 s
	pages  []string // without "Ipvsd"
}

const nobody = ""

// testStories checks that the pages fire within 90 s, which leaves 30 s for a scrape and an evaluation, and that none follows in 8 minutes.
// The copies of an alert count as one page. Those of the silenced host don't count.
func testStories(t *testing.T, silenced string, stories []story) {
	t.Helper()
	firing := fmt.Sprintf(`ALERTS{severity="critical",alertstate="firing",host!=%q}`, silenced)
	early := `group by (job, alertname) (count_over_time(` + firing + `[2m]))`
	begun := `group without (host) (` + firing + `) unless group without (host) (` + firing + ` offset 15s)`
	begins := `sum by (job, alertname) (count_over_time((` + begun + `)[9m:15s]))`
	text := "  - interval: 15s\n    input_series:\n"
	var samples []string
	for _, s := range stories {
		job := fmt.Sprintf(`job="ipvsd: %s"`, s.name)
		for _, line := range s.series {
			fields := strings.SplitN(line, " ", 3)
			name, labels, _ := strings.Cut(strings.TrimSuffix(fields[1], "}"), "{")
			series := fmt.Sprintf("%s{%s,instance=%[3]q,host=%[3]q,%s}", name, job, fields[0], labels)
			text += fmt.Sprintf("      - {series: %q, values: %q}\n", series, fields[2])
		}
		for _, page := range s.pages {
			samples = append(samples, fmt.Sprintf(`{labels: '{%s,alertname="Ipvsd%s"}', value: 1}`, job, page))
		}
	}
	want := strings.Join(samples, ", ")
	text += "    promql_expr_test:\n"
	text += fmt.Sprintf("      - {expr: %q, eval_time: 90s, exp_samples: [%s]}\n", early, want)
	text += fmt.Sprintf("      - {expr: %q, eval_time: 8m, exp_samples: [%s]}\n", begins, want)
	testRules(t, mustRead(t, prometheusDir+"alerts.yml"), text)
}

// criticalProblem is the series with which a director reports a critical problem of lb1.
func criticalProblem(reporter, code, values string) string {
	return fmt.Sprintf(`%s ipvsd_problems{code=%q,director="lb1",severity="critical"} %s`, reporter, code, values)
}

// TestCriticalProblemsPageOnce goes through the table of problems. The director with the problem is scraped, or only its standby is.
func TestCriticalProblemsPageOnce(t *testing.T) {
	ownAlerts := map[string]struct{ alert, series string }{
		"kernel_differs":       {"KernelNotAsWanted", "ipvsd_kernel_synced_timestamp_seconds 0x40"},
		"no_holder":            {"NoActiveDirector", `ipvsd_cluster_group_active{group="a"} 0x40`},
		"required_hook_failed": {"RequiredHookFailed", "ipvsd_ready 1x40"},
		"address_conflict":     {"AddressConflict", "ipvsd_address_conflict 1x40"},
		"address_missing":      {"AddressMissing", "ipvsd_address_present 0x40"},
		"not_serving":          {"VirtualServiceDown", "ipvsd_virtual_serving 0x40"},
		"on_fallback":          {"VirtualServiceOnFallback", "ipvsd_virtual_fallback 1x40"},
		"clients_fail":         {"ClientsFail", "ipvsd_virtual_clients_failing 1x40"},
		"all_fail_open":        {"FailOpen", "ipvsd_virtual_fail_open 1x40"},
	}
	var stories []story
	for _, k := range status.ProblemKinds {
		if k.Severity != status.Critical {
			continue
		}
		reported := criticalProblem("lb2", k.Code, "1x40")
		scraped := story{
			k.Code, []string{reported, criticalProblem("lb1", k.Code, "1x40"), "lb1 ipvsd_cluster_active 1x40"}, []string{"CriticalProblem"},
		}
		unscraped := story{k.Code + ", unscraped", []string{reported, "lb1 up 0x40", "lb2 up 1x40"}, scraped.pages}
		if own, ok := ownAlerts[k.Code]; ok {
			scraped.series = append(scraped.series, "lb1 "+own.series)
			scraped.pages = []string{own.alert}
		}
		if k.Code == "required_hook_failed" { // its alert needs only the problem
			unscraped.pages = scraped.pages
		}
		stories = append(stories, scraped, unscraped)
	}
	testStories(t, nobody, stories)
}

func TestOverlappingFaults(t *testing.T) {
	const failing = "lb1 ipvsd_virtual_clients_failing "
	doctor := criticalProblem("lb1", "doctor", "1x40")
	general := []string{"CriticalProblem"}
	both := []string{"ClientsFail", "CriticalProblem"}
	testStories(t, nobody, []story{
		{"a firewall that clients run into", []string{doctor, failing + "0 1x40"}, both},
		{"the same with few clients", []string{doctor, failing + strings.Repeat("1 1 0 0 ", 10)}, general},
		{"a repair, noticed late", []string{criticalProblem("lb2", "clients_fail", "1x12 stale"), failing + "1x10 0x30"}, []string{"ClientsFail"}},
		{"a later fault that passes", []string{doctor, "lb1 ipvsd_address_present 1x10 0 0 1x30"}, general},
		{"two writers, too", []string{criticalProblem("lb1", "not_cut", "1x40"), failing + "1x40"}, both},
		{"the first reporter goes away", []string{criticalProblem("lb2", "doctor", "1x10 stale"), doctor}, general},
		{"the second reporter goes away", []string{doctor, criticalProblem("lb2", "doctor", "1x10 stale")}, general},
		{"a problem that passes", []string{criticalProblem("lb1", "doctor", "1 1 1 stale")}, nil},
	})
}

// The alert of a retired service on lb2 must not hide another outage.
func TestOldAlertHidesNothing(t *testing.T) {
	const old = "VirtualServiceDown"
	retired := func(more ...string) []string {
		return slices.Concat(more, []string{
			"lb2 up 1x40", "lb2 ipvsd_cluster_active 1x40", `lb2 ipvsd_virtual_serving{virtual="retired"} 0x40`,
		})
	}
	const (
		down  = "lb1 up 0x40"
		alive = `lb2 ipvsd_cluster_members{state="alive"} `
		own   = `lb2 ipvsd_problems{code="not_serving",director="lb2",severity="critical"} 1x40`
	)
	stories := []story{
		{"nothing else", retired(own), []string{old}},
		{"a dead standby", retired(own, down, alive+"1x40"), []string{old}},
	}
	for _, k := range status.ProblemKinds {
		if k.Severity != status.Critical {
			continue
		}
		reported := criticalProblem("lb2", k.Code, "1x40")
		pages := []string{old, "CriticalProblem"}
		if k.Code == "required_hook_failed" {
			pages = []string{old, "RequiredHookFailed", "CriticalProblem"}
		}
		testStories(t, nobody, []story{ // promtool can't load those of all codes at once
			{k.Code + ", unscraped", retired(reported, alive+"2x40", down), pages},
			{k.Code + ", no target", retired(reported, alive+"2x40"), pages},
			{k.Code + ", old values", retired(reported, alive+"2x40", down, "lb1 ipvsd_cluster_active 1"), pages},
		})
	}
	for _, code := range []string{"doctor", "not_cut", "of_a_later_release"} {
		stories = append(stories, story{code, retired(own, criticalProblem("lb2", code, "1x40")), []string{old, "CriticalProblem"}})
	}
	testStories(t, nobody, stories)
}

func TestUnscrapedDirector(t *testing.T) {
	const (
		inactive = `lb2 ipvsd_cluster_group_active{group="a"} 0x40`
		missing  = "lb2 ipvsd_address_present 0x40"
	)
	standby := func(more ...string) []string {
		return slices.Concat([]string{"lb2 up 1x40", "lb2 ipvsd_cluster_active 0x40"}, more)
	}
	down := "lb1 up 0x40"
	noHolder := criticalProblem("lb2", "no_holder", "1x40")
	testStories(t, nobody, []story{
		{"the active director", standby(down, inactive), nil},
		{"one that is no target", standby(inactive, `lb2 ipvsd_cluster_members{state="alive"} 2x40`), nil},
		{"ECMP, and the other has withdrawn", standby(down, `lb2 ipvsd_cluster_group_active{group="a",holders="all"} 0x40`), nil},
		{"old values after a restart of Prometheus", standby(down,
			"lb1 ipvsd_kernel_synced_timestamp_seconds 0",
			`lb1 ipvsd_cluster_group_active{group="a"} 1`, `lb2 ipvsd_cluster_group_active{group="a"} 1x40`), nil},
		{"the standby of another program", []string{`lb1 up{standby_daemon="stopped"} 0x40`, `lb2 up{standby_daemon="stopped"} 1x40`}, nil},

		{"a lost VIP", standby(down, inactive, missing, noHolder), []string{"NoActiveDirector", "AddressMissing"}},
		{"a lost VIP, without the metric of problems", standby(down, inactive, missing), []string{"AddressMissing"}},
		{"the same, and all are scraped", standby("lb1 up 1x40", inactive), []string{"NoActiveDirector"}},
		{
			"one of two groups is lost", standby(down, inactive, `lb2 ipvsd_cluster_group_active{group="b"} 0x40`, missing, noHolder),
			[]string{"AddressMissing", "CriticalProblem"},
		},
		{"a single director", []string{down}, []string{"AllDirectorsDown"}},
		{"both directors", []string{down, "lb2 up 0x40"}, []string{"AllDirectorsDown"}},
	})
}

// A silence for one director must not mute an outage, even if only that director reports it.
func TestSilencedDirector(t *testing.T) {
	const inactive = ` ipvsd_cluster_group_active{group="a"} 0x40`
	for silenced, other := range map[string]string{"lb1": "lb2", "lb2": "lb1"} {
		testStories(t, silenced, []story{
			{"both are dead", []string{silenced + " up 0x40", other + " up 0x40"}, []string{"AllDirectorsDown"}},
			{"both have withdrawn", []string{silenced + inactive, other + inactive}, []string{"NoActiveDirector"}},
			{"the silenced one has withdrawn, and the other is dead", []string{
				silenced + inactive, silenced + ` ipvsd_cluster_group_active{group="b"} 1x40`,
				criticalProblem(silenced, "no_holder", "1x40"), silenced + " up 1x40", other + " up 0x40",
			}, []string{"NoActiveDirector"}},
			{
				"the other is unscraped",
				[]string{criticalProblem(silenced, "not_serving", "1x40"), silenced + " up 1x40", other + " up 0x40"},
				[]string{"CriticalProblem"},
			},
		})
	}
}
