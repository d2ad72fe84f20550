package monitoring

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

func startPrometheusFor(tr *scenario.Trial) *scenario.Prometheus {
	return scenario.StartPrometheus(tr.T, tr.Client, "sum(up) == 2", `
global: {scrape_interval: 1s, evaluation_interval: 5s}
rule_files: [prometheus-alerts.yml]
scrape_configs:
  - job_name: ipvsd-lab
    static_configs: [{targets: ["192.168.0.111:9117", "192.168.0.112:9117"]}]
    relabel_configs:
      - {source_labels: [__address__], regex: "192.168.0.11(.):9117", target_label: instance, replacement: "loadb$1"}
`)
}

// shown is a panel of the dashboard with the answers to its queries.
type shown struct {
	Title   string
	Answers [][]scenario.Series
}

// grafanaVariables are the dashboard's, as Grafana would fill them in.
var grafanaVariables = strings.NewReplacer("$__rate_interval", "10s", "$job", "ipvsd.*", "$virtual", ".*")

// dashboard asks what every panel of the dashboard asks.
func dashboard(p *scenario.Prometheus) []shown {
	text, err := os.ReadFile("../../../deploy/grafana/ipvsd.json")
	if err != nil {
		p.T.Fatal(err)
	}
	var file struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &file); err != nil {
		p.T.Fatal(err)
	}
	var out []shown
	for _, panel := range file.Panels {
		s := shown{Title: panel.Title}
		for _, target := range panel.Targets {
			var lines []scenario.Series
			p.MustAsk("query_range", p.Window(grafanaVariables.Replace(target.Expr)), &struct{ Result *[]scenario.Series }{&lines})
			s.Answers = append(s.Answers, lines)
		}
		out = append(out, s)
	}
	return out
}

// TestPrometheus has Debian's Prometheus scrape a cluster to which everything
// happens that the dashboard shows: each metric of docs/metrics.md is there, each
// query of the dashboard has an answer, each alert can be evaluated.
func TestPrometheus(t *testing.T) {
	c := farm.NewCluster(t, 2)
	tr := scenario.NewTrial(c)
	file := func(i int) string { return "[http]\nlisten = \":9117\"\n" + c.File(i, scenario.Relaxed) }
	c.StartWith(file)
	p := startPrometheusFor(tr)
	tr.TutorialTraffic()
	one, two := tr.Directors[0], tr.Directors[1]
	pause := func() { time.Sleep(4 * time.Second) }

	pause()
	c.Nodes[1].Cut()
	tr.Await("web2 is down", func() bool {
		return strings.Contains(scenario.ScrapeMetrics(one), `ipvsd_real_server_up{virtual="web",real="192.168.0.102:80"} 0`)
	})
	pause()
	c.Nodes[1].Heal()
	one.Host.Run("ipvsadm", "-e", "-t", farm.VIP4+":80", "-r", "192.168.0.101:80", "-g", "-w", "7")
	tr.Await("the drift is repaired", func() bool { return !strings.Contains(one.Host.Run("ipvsadm", "-Sn"), "-w 7") })
	one.HangUp("not TOML")
	tr.Await("the reload is refused", func() bool { return one.Status().Config.Error != "" })
	one.Reload(file(0))
	one.Must("drain", "192.168.0.101:7", "--deadline", "1h")
	pause()
	one.Must("failover", "--to", "loadb2")
	pause()
	two.PowerOff()
	tr.AwaitMove("loadb1")
	pause()
	two.Host.Heal()
	two.Start(file(1))
	tr.Await("loadb2 is back", func() bool { return strings.Contains(scenario.ScrapeMetrics(two), "ipvsd_ready 1") })
	pause()

	names(p)
	p.Rules()
	all := dashboard(p)
	for _, s := range all {
		for i, lines := range s.Answers {
			if len(lines) == 0 && s.Title != "Certificates" { // no check over TLS here
				t.Errorf("panel %q: no answer to query %d", s.Title, i+1)
			}
		}
	}
	tr.End()
}

// notHere begins the names of metrics that the two directors of this test have no reason for: a check over TLS, real
// servers that come and go, several active directors, an agent, a backup, persistence, one writer, names of real servers, a shadow.
var notHere = regexp.MustCompile("^ipvsd_(certificate|discovery|real_server_down_here|real_server_agent|real_server_spare|real_server_sticky|virtual_exclusive|real_server_info|shadow)")

// names compares what was scraped with docs/metrics.md.
func names(p *scenario.Prometheus) {
	page := farm.ReadFile(p.T, "../../../docs/metrics.md")
	var list []string
	p.MustAsk("label/__name__/values", nil, &list)
	have := map[string]bool{}
	for _, name := range list {
		have[strings.TrimSuffix(name, "_bucket")] = true
	}
	rows := regexp.MustCompile("(?m)^\\| `(ipvsd_[a-z_]+)").FindAllStringSubmatch(page, -1)
	if len(rows) < 30 {
		p.T.Fatalf("docs/metrics.md: %d metrics", len(rows))
	}
	for _, row := range rows {
		if name := row[1]; !have[name] && !notHere.MatchString(name) {
			p.T.Errorf("Prometheus has no %s", name)
		}
	}
}
