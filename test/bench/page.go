package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// The results are kept in a table in this page. A later run replaces the rows that
// it measures, and prints what became slower.
const resultsPage = "docs/performance.md"

const resultsHead = `# Performance

What ipvsd needs for the same work as other programs, each pair measured in one run. A ratio below 1 means that ipvsd
needs less. Times in the test lab are longer than on real machines, so only the ratios count.

` + "`make bench`" + ` measures everything and updates this table; ` + "`make bench PARTS=\"start memory\"`" + ` does a part of it, and
` + "`go run ./test/bench -h`" + ` lists the parts. Each takes less than ten minutes. A run also prints what became slower since the
last one.

keepalived is ahead in three things:

- **An idle director** needs more processor time. It sends ten adverts a second instead of one, to notice a dead machine
  ten times sooner. Most of the cost is Go waking up, which the lab makes expensive: there, even reading the clock is a
  system call. Runs on the same machine differ by up to 30 %.
- **A killed or frozen process** costs clients about 50 ms. ipvsd takes an address only when the old director's kernel has
  dropped it. keepalived has no outage, but leaves the address on both machines.
- **After a failed check**, the real server is out about 2 ms later. ipvsd reads the kernel's table before it changes it.

| what | ipvsd | compared with | ratio | measured | kernel | processor |
|---|---|---|---|---|---|---|
`

// result is a row of the page.
type result struct {
	What, Ours, Peer, Ratio, Date, Kernel, Processor string
}

// resultsVar names the file in which the lab leaves its results.
const resultsVar = "BENCH_RESULTS"

// keep leaves a row for the page, if it compares what less is better of.
func (r *report) keep(l row) {
	switch {
	case strings.HasPrefix(l.what, " "): // about a part of what an earlier row measured
		r.last = r.whole + ", " + strings.TrimSpace(l.what)
	case l.what != "":
		r.whole, _, _ = strings.Cut(l.what, " (")
		r.last = r.whole
	}
	if l.ratio == 0 && (l.ours != whole(0) || l.peer == "") || strings.HasPrefix(l.bar, "≥") {
		return
	}
	f, err := os.OpenFile(os.Getenv(resultsVar), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return
	}
	defer f.Close()
	var u unix.Utsname
	_ = unix.Uname(&u)
	_ = json.NewEncoder(f).Encode(result{
		What: r.last, Ours: l.ours, Peer: l.peer, Ratio: strconv.FormatFloat(l.ratio, 'f', 2, 64),
		Date: time.Now().Format(time.DateOnly), Kernel: unix.ByteSliceToString(u.Release[:]),
	})
}

// updatePage replaces the rows that were measured again. It prints what became slower.
func updatePage(results string) error {
	measured, err := os.Open(results)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // no measurement compares
	} else if err != nil {
		return err
	}
	defer measured.Close()
	text, err := os.ReadFile(resultsPage)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var rows []result
	for line := range strings.Lines(string(text)) {
		if c := strings.Split(strings.Trim(line, "| \n"), " | "); len(c) == 7 && c[0] != "what" {
			rows = append(rows, result{c[0], c[1], c[2], c[3], c[4], c[5], c[6]})
		}
	}
	old := len(rows)
	for d := json.NewDecoder(measured); d.More(); {
		var now result
		if err := d.Decode(&now); err != nil {
			return err
		}
		now.Processor = processor()
		rival, _, _ := strings.Cut(now.Peer, " ")
		i := slices.IndexFunc(rows[:old], func(r result) bool { return r.What == now.What && strings.HasPrefix(r.Peer, rival) })
		if i < 0 {
			rows = append(rows, now)
			continue
		}
		before, _ := strconv.ParseFloat(rows[i].Ratio, 64)
		if ratio, _ := strconv.ParseFloat(now.Ratio, 64); ratio > 1.1*before {
			fmt.Printf("SLOWER: %s: %s × that of %s, and %s on %s\n", now.What, now.Ratio, now.Peer, rows[i].Ratio, rows[i].Date)
		}
		rows[i] = now
	}
	var b strings.Builder
	b.WriteString(resultsHead)
	for _, r := range rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join([]string{r.What, r.Ours, r.Peer, r.Ratio, r.Date, r.Kernel, r.Processor}, " | "))
	}
	return os.WriteFile(resultsPage, []byte(b.String()), 0o644)
}

// processor names this machine's processors.
func processor() string {
	f, err := os.Open("/proc/cpuinfo")
	if err != nil {
		return ""
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		if key, model, _ := strings.Cut(s.Text(), ":"); strings.TrimSpace(key) == "model name" {
			return fmt.Sprintf("%d × %s", runtime.NumCPU(), strings.TrimSpace(model))
		}
	}
	return ""
}
