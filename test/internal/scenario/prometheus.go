package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const prometheusPort = "127.0.0.1:9090"

// Prometheus is Debian's, on the client's host, with our rules.
type Prometheus struct {
	T     *testing.T
	began time.Time
	http  http.Client
}

// Series is one line of an answer to a range query.
type Series struct {
	Metric map[string]string `json:"metric"`
	Values [][2]any          `json:"values"` // Unix seconds, value as text
}

// StartPrometheus starts it with a configuration, and waits until the query ready has an answer.
func StartPrometheus(t *testing.T, h *lab.Host, ready, text string) *Prometheus {
	dir := t.TempDir()
	farm.WriteFile(t, filepath.Join(dir, "prometheus-alerts.yml"), farm.ReadFile(t, "../../../deploy/prometheus/alerts.yml"), 0o600)
	config := filepath.Join(dir, "prometheus.yml")
	farm.WriteFile(t, config, text, 0o600)
	proc := h.Start("/usr/bin/prometheus", "--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+prometheusPort, "--log.level=warn")
	farm.LogOnFailure(t, "prometheus", proc)
	p := &Prometheus{T: t, began: time.Now(), http: http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return h.DialContext(ctx, network, addr)
		},
	}}}
	lab.Within(t, time.Minute, "prometheus has scraped both directors", func() bool {
		var up []Series
		return p.ask("query_range", p.Window(ready), &struct{ Result *[]Series }{&up}) == nil && len(up) == 1
	})
	return p
}

// Window is a query over all that was scraped so far.
func (p *Prometheus) Window(query string) url.Values {
	unix := func(t time.Time) string { return strconv.FormatFloat(float64(t.UnixMilli())/1e3, 'f', 3, 64) }
	return url.Values{"query": {query}, "start": {unix(p.began)}, "end": {unix(time.Now())}, "step": {"1"}}
}

// ask reads the data of an answer of Prometheus' API.
func (p *Prometheus) ask(path string, q url.Values, data any) error {
	resp, err := p.http.Get("http://" + prometheusPort + "/api/v1/" + path + "?" + q.Encode())
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return err
	}
	if answer.Error != "" {
		return fmt.Errorf("%s: %s", q.Get("query"), answer.Error)
	}
	return nil
}

func (p *Prometheus) MustAsk(path string, q url.Values, data any) {
	p.T.Helper()
	if err := p.ask(path, q, data); err != nil {
		p.T.Fatal(err)
	}
}

// ScrapeMetrics is a scrape as a person makes it; "" while nothing answers.
func ScrapeMetrics(l *farm.Director) string {
	text, _ := l.Host.Try("curl", "-sf", "http://127.0.0.1:9117/metrics")
	return text
}

// Rules holds Prometheus to having evaluated all alerts.
func (p *Prometheus) Rules() {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError string }
		}
	}
	p.MustAsk("rules", nil, &data)
	n := 0
	for _, g := range data.Groups {
		for _, r := range g.Rules {
			if n++; r.Health != "ok" {
				p.T.Errorf("alert %s: %s %s", r.Name, r.Health, r.LastError)
			}
		}
	}
	if n == 0 {
		p.T.Error("Prometheus has no rules")
	}
}
