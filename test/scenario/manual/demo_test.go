package manual

import (
	"bytes"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// playDemo plays the demo as a program whose output nobody watches: it ends with 0, in
// time and readable.
func playDemo(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command(farm.Binary(), append([]string{"demo"}, args...)...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	start := time.Now()
	err := cmd.Run()
	out, log := stdout.String(), stderr.String()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("ipvsd demo: %v\n%s%s", err, out, log)
		}
	})
	if code := farm.ExitStatus(t, err); code != 0 {
		t.Errorf("exit status %d", code)
	}
	if took := time.Since(start); took > 2*time.Minute {
		t.Errorf("took %v, want less than two minutes", took)
	}
	for line := range strings.Lines(out) {
		line = strings.TrimSuffix(line, "\n")
		if n := utf8.RuneCountInString(line); n > 100 {
			t.Errorf("%d columns: %q", n, line)
		}
		if strings.ContainsAny(line, "\x1b\r") {
			t.Errorf("a terminal's sequences: %q", line)
		}
	}
	return out
}

// TestDemoScale plays the demo with several active directors: no request fails and no
// connection breaks, whatever happens to them.
func TestDemoScale(t *testing.T) {
	scenario.Shows(t, playDemo(t, "--scale"),
		`(?m)^ +[\d.]+ s  after [\d.]+ s, the router uses loadb1, loadb2, loadb3, loadb4$`,
		`(?m)^ +group edge .*: loadb1, loadb2, loadb3 have the VIPs$`,
		`(?m)^ +[\d.]+ s  after [\d.]+ s, the router uses loadb1, loadb2$`,
		`(?m)^ +[\d.]+ s  after [\d.]+ s, the router uses loadb1$`,
		`(?m)^ +[\d.]+ s  all 50 connections to chat continue$`,
		`(?m)^  failed +0$`,
		`(?m)^Everything worked as expected\.$`,
	)
}

// TestDemo checks that the demo's figures are those of the story.
func TestDemo(t *testing.T) {
	out := playDemo(t)
	scenario.Shows(t, out,
		`the passive health check`,
		`(?m)^ +[\d.]+ s  web1 is out after \d\.\d s: connection re(fused|set.*)$`,
		`(?m)^ +[\d.]+ s  web2 is out after \d\.\d s: body lacks "Test Page"$`,
		`(?m)^   +192\.168\.0\.101:80 dr +down +0/1 .* connection re(fused|set.*)$`,
		`(?m)^ +[\d.]+ s  web1 is in again after \d\.\d s: status 200`,
		`(?m)^ +[\d.]+ s  web2 is in again after \d\.\d s: status 200`,
		`(?m)^ +loadb\d took over; (a director held the VIPs all the time|no director held the VIPs for \d+ ms)$`,
		`(?m)^ +[\d.]+ s  loadb\d is active: handed over by loadb\d$`,
		`(?m)^ +[\d.]+ s  loadb\d is standby: loadb\d took over$`,
		`(?m)^ +[\d.]+ s  loadb\d is active after \d\.\d s: no advert from loadb\d for `,
		`(?m)^ +[\d.]+ s  all 50 new connections to chat continue$`,
		`(?m)^ +[\d.]+ s  the kernel of loadb\d has removed the VIP by itself`,
		`(?m)^ +loadb\d 192\.168\.0\.11\d:7946 dead `,
		`(?m)^ +[\d.]+ s  loadb\d is standby after \d+\.\d s: .+$`,
		`(?m)^  longest outage +\d+ ms`,
		`(?m)^  held connection  alive: \d+ lines answered by web[23]`,
		`(?m)^Everything worked as expected\.$`,
	)

	requests := figure(t, out, `(?m)^  requests +(\d+) in `)
	failed := figure(t, out, `(?m)^  failed +(\d+)`)
	if requests < 400 || failed > requests/10 {
		t.Errorf("%d requests, %d failed", requests, failed)
	}
	answered := 0
	for _, name := range []string{"web1", "web2", "web3"} {
		n := figure(t, out, `(?m)^  answered by .*`+name+` (\d+)`)
		if n < requests/10 {
			t.Errorf("%s answered %d of %d requests", name, n, requests)
		}
		answered += n
	}
	if answered+failed != requests {
		t.Errorf("%d requests, %d failed, the web servers answered %d", requests, failed, answered)
	}
	acts := 0
	for _, m := range regexp.MustCompile(`(?m)^ +[\d.]+ s  client: (\d+) requests, `).FindAllStringSubmatch(out, -1) {
		n, err := strconv.Atoi(m[1])
		if err != nil {
			t.Fatal(err)
		}
		acts += n
	}
	if acts != requests {
		t.Errorf("%d requests, and %d in the acts together", requests, acts)
	}
}

// figure is the number that a pattern finds.
func figure(t *testing.T, text, pattern string) int {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("the output has no %s", pattern)
	}
	n, err := strconv.Atoi(m[1])
	if err != nil {
		t.Fatal(err)
	}
	return n
}
