package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// The results are kept in the tables of this page. A later run replaces the rows of the parts that
// it measures, and prints what has changed.
const resultsPage = "docs/performance.md"

// questions are headings of the page. The first table below each has the rows of its parts. Other parts are only printed.
var questions = map[string][]string{
	"How long do clients wait in a failover?":     {"haproxy", "failover/clean-stop", "failover/machine-dead", "failover/process-killed"},
	"How much CPU time and memory does it need?":  {"cpu", "sticky", "https/ecdsa", "small", "memory"},
	"What does connection sync cost and achieve?": {"sync", "survival", "snat/survival"},
	"What does forwarding cost?":                  {"instructions/dr", "instructions/nat", "snat/cost"},
	"What does the larger hash table achieve?":    {"forwarding"},
	"How long do commands and scrapes take?":      {"scrape", "commands"},
}

// questionOf returns the heading for the rows of a part, or "" if it has none.
func questionOf(part string) string {
	for question, parts := range questions {
		if slices.Contains(parts, part) {
			return question
		}
	}
	return ""
}

// result is a row of the page.
type result struct {
	What, Ours, Peer, Ratio, Part, Kernel string
}

// resultsVar names the file in which the lab leaves its results.
const resultsVar = "BENCH_RESULTS"

// keep leaves a row for the page, if it has a rival.
func (r *report) keep(l row) {
	switch {
	case strings.HasPrefix(l.what, " "): // about a part of what an earlier row measured
		r.last = r.whole + ", " + strings.TrimSpace(l.what)
	case l.what != "":
		r.whole, _, _ = strings.Cut(l.what, " (")
		r.last = r.whole
	}
	if l.peer == "" || l.aside {
		return
	}
	f, err := os.OpenFile(os.Getenv(resultsVar), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return
	}
	defer f.Close()
	ratio := "–" // one of the two figures is 0, or nearly
	if l.ratio > 0 && !math.IsInf(l.ratio, 0) {
		ratio = strconv.FormatFloat(l.ratio, 'f', 2, 64)
	}
	_ = json.NewEncoder(f).Encode(result{What: r.last, Ours: l.ours, Peer: l.peer, Ratio: ratio, Kernel: kernelName()})
}

// kernelName names the kernel on which this process runs.
func kernelName() string {
	var u unix.Utsname
	_ = unix.Uname(&u)
	var major, minor int
	_, _ = fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor)
	kind := "Linux"
	if text, _ := os.ReadFile("/proc/cpuinfo"); strings.Contains(string(text), "User Mode Linux") {
		kind = "UML"
	} else if strings.Contains(string(text), "QEMU TCG") {
		kind = "qemu"
	}
	return fmt.Sprintf("%s %d.%d", kind, major, minor)
}

// updatePage replaces the rows of a part that was measured again.
func updatePage(m measurement, results string) error {
	if questionOf(m.name) == "" {
		return nil
	}
	file, err := os.Open(results)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // no measurement compares
	} else if err != nil {
		return err
	}
	defer file.Close()
	var measured []result
	for d := json.NewDecoder(file); d.More(); {
		now := result{}
		if err := d.Decode(&now); err != nil {
			return err
		}
		now.Part = "`" + m.name + "`"
		measured = append(measured, now)
	}
	text, err := os.ReadFile(resultsPage)
	if err != nil || len(measured) == 0 {
		return err
	}
	page, err := withRows(string(text), measured)
	if err != nil {
		return err
	}
	return os.WriteFile(resultsPage, []byte(page), 0o644)
}

// withRows returns the page with the measured rows, all of one part, in the place of that part's old ones.
func withRows(page string, measured []result) (string, error) {
	head, rest, err := cutAtRows(page, questionOf(strings.Trim(measured[0].Part, "`")))
	if err != nil {
		return "", err
	}
	var rows []result
	for strings.HasPrefix(rest, "|") {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		if c := strings.Split(strings.Trim(line, "| "), " | "); len(c) == 6 {
			rows = append(rows, result{c[0], c[1], c[2], c[3], c[4], c[5]})
		}
	}
	for _, now := range measured {
		tellChange(rows, now)
	}
	rows = append(slices.DeleteFunc(rows, func(r result) bool { return r.Part == measured[0].Part }), measured...)
	place := func(r result) int {
		return slices.IndexFunc(measurements(), func(m measurement) bool { return m.name == strings.Trim(r.Part, "`") })
	}
	slices.SortStableFunc(rows, func(a, b result) int { return place(a) - place(b) })
	var b strings.Builder
	for _, r := range rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join([]string{r.What, r.Ours, r.Peer, r.Ratio, r.Part, r.Kernel}, " | "))
	}
	return head + b.String() + rest, nil
}

// cutAtRows cuts the page before the first row of the table that answers a question.
func cutAtRows(page, question string) (head, rest string, _ error) {
	const rule = "|---|---|---|---|---|---|\n"
	_, below, _ := strings.Cut(page, "\n## "+question+"\n")
	intro, rest, ok := strings.Cut(below, rule)
	if !ok || strings.Contains(intro, "\n## ") {
		return "", "", fmt.Errorf("%s has no table with six columns below the heading %q", resultsPage, question)
	}
	return strings.TrimSuffix(page, rest), rest, nil
}

// tellChange prints a row whose ratio is more than a tenth away from that of the last run.
func tellChange(old []result, now result) {
	rival := now.Peer[:max(0, strings.IndexAny(now.Peer, "0123456789"))]
	for _, r := range old {
		before, _ := strconv.ParseFloat(r.Ratio, 64)
		ratio, _ := strconv.ParseFloat(now.Ratio, 64)
		if r.What == now.What && strings.HasPrefix(r.Peer, rival) && math.Abs(ratio-before) > before/10 {
			fmt.Printf("CHANGED: %s: %s × that of %s, and %s before\n", now.What, now.Ratio, now.Peer, r.Ratio)
		}
	}
}
