package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// benchScrape has Prometheus' question answered for 10,000 checked real servers, beside ipvsadm, which lists the same
// counters. The two take turns, so that the checks and the director's other work disturb both alike.
func benchScrape(b *bench) {
	const turns, together = 11, 8
	p := tenThousand
	p.http = "127.0.0.1:9117"
	s := b.site()
	s.web()
	_, _, daemon := s.untilReady(p)
	time.Sleep(p.interval) // until then, each question would make the director list what it waits for
	lab.Within(b.stage, time.Minute, "all real servers are in", func() bool { return s.get(p, "/readyz") == nil })
	s.requireHistograms(p)

	before, _ := memory(daemon.PID())
	var scrapes, lists []time.Duration
	for i := range turns {
		scrapes = append(scrapes, b.timed(func() error { return s.get(p, "/metrics") }))
		lists = append(lists, b.timed(s.list))
		b.tell("turn %d: %s, ipvsadm %s", i+1, ms(scrapes[i]), ms(lists[i]))
	}
	after, high := memory(daemon.PID())
	many := b.timed(func() error { return s.getTogether(p, together) })
	_, crowd := memory(daemon.PID())
	meter{site: s, plan: p}.requireHealthy(&director{host: s.director, proc: daemon})

	ours, peer := median(scrapes), median(lists)
	ratio := quotient(ours, peer)
	b.report.row(row{
		what: "scrape 1,000 virtual services × 10 real servers", ours: ms(ours), peer: "ipvsadm -Ln --stats " + ms(peer),
		ratio: ratio, bar: "≤ 1.5 ×", pass: ratio <= 1.5,
	})
	b.report.note("%d at once take as long as %.1f", together, quotient(many, ours))
	b.report.row(row{what: "  peak memory", ours: fmt.Sprintf("%.0f MB", high), peer: fmt.Sprintf("with %d at once %.0f MB", together, crowd)})
	b.report.row(row{
		aside: true, what: "memory after all scrapes, compared with one", ours: fmt.Sprintf("%.0f MB", after), peer: fmt.Sprintf("before %.0f MB", before),
		ratio: quotient(after, before), bar: "≤ 1.25 ×", pass: after <= 1.25*before,
	})
}

// requireHistograms fails unless a scrape has the durations of the checks for each virtual service.
func (s *site) requireHistograms(p plan) {
	text := s.director.Run("curl", "--silent", "--fail", "http://"+p.http+"/metrics")
	if n := strings.Count(text, "\nipvsd_check_duration_seconds_count{"); n != p.virtuals {
		s.b.stage.Fatalf("the scrape has %d histograms of checks, want %d", n, p.virtuals)
	}
}

// get asks the daemon as Prometheus does: gzip is taken as it comes, because
// Prometheus unpacks it on another machine.
func (s *site) get(p plan, path string) error {
	client := http.Client{
		Timeout: 30 * time.Second,
		Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				return s.director.Dial("tcp", p.http, 10*time.Second)
			},
		},
	}
	req, err := http.NewRequest(http.MethodGet, "http://"+p.http+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5")
	req.Header.Set("Accept-Encoding", "gzip")
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, resp.Status)
	}
	return nil
}

// getTogether asks n times at once.
func (s *site) getTogether(p plan, n int) error {
	var all sync.WaitGroup
	errs := make(chan error, n)
	for range n {
		all.Go(func() { errs <- s.get(p, "/metrics") })
	}
	all.Wait()
	close(errs)
	for err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// list has ipvsadm print what the scrape has.
func (s *site) list() error {
	out := s.director.Run("ipvsadm", "-Ln", "--stats", "--exact")
	if n := strings.Count(out, "->"); n < tenThousand.virtuals*tenThousand.reals {
		return fmt.Errorf("ipvsadm lists %d real servers", n)
	}
	return nil
}

// timed is how long f took; it must not fail.
func (b *bench) timed(f func() error) time.Duration {
	start := time.Now()
	b.stage.must(f())
	return time.Since(start)
}
