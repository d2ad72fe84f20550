package main

import (
	"os"
	"strings"
	"testing"
)

const (
	tableHead = "\n\nText.\n\n|---|---|---|---|---|---|\n"
	commands  = "\n## How long do commands and scrapes take?" + tableHead +
		"| scrape | 2 s | ipvsadm 1 s | 2.00 | `scrape` | qemu 6.1 |\n"
	resources = "\n## How much CPU time and memory does it need?"
)

var newMemory = []result{{"memory", "3 MB", "keepalived 2 MB", "1.50", "`memory`", "qemu 6.1"}}

func TestWithRows(t *testing.T) {
	const (
		head = commands + resources + tableHead
		cpu  = "| processor | 1 % | keepalived 2 % | 0.50 | `cpu` | qemu 6.1 |\n"
		gone = "| gone | 1 MB | keepalived 2 MB | 0.50 | `memory` | qemu 6.1 |\n"
		last = "| scrape | 2 s | ipvsadm 1 s | 2.00 | `scrape` | qemu 6.1 |\n"
		now  = "| memory | 3 MB | keepalived 2 MB | 1.50 | `memory` | qemu 6.1 |\n"
		tail = "\n## More\n\n| another | table |\n"
	)
	for _, old := range []string{gone, ""} {
		got, err := withRows(head+cpu+old+last+tail, newMemory)
		if want := head + cpu + now + last + tail; got != want || err != nil {
			t.Errorf("got error %v and\n%s\nwant\n%s", err, got, want)
		}
	}
}

func TestRowsNeverGoToAnotherQuestion(t *testing.T) {
	for _, page := range []string{commands, resources + "\n" + commands} {
		if got, err := withRows(page, newMemory); err == nil {
			t.Errorf("got no error, but\n%s", got)
		}
	}
}

func TestPageHasATableForEachPart(t *testing.T) {
	page, err := os.ReadFile("../../" + resultsPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range measurements() {
		cell := "| `" + m.name + "` |"
		if onPage := strings.Contains(string(page), cell); onPage != (questionOf(m.name) != "") {
			t.Errorf("%s: it has rows: %t, but its heading is %q", m.name, onPage, questionOf(m.name))
		}
		if questionOf(m.name) == "" {
			continue
		}
		_, rest, err := cutAtRows(string(page), questionOf(m.name))
		if err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
		table, _, _ := strings.Cut(rest, "\n\n")
		if got, want := strings.Count(table, cell), strings.Count(string(page), cell); got != want {
			t.Errorf("%s: %d of its %d rows are below %q", m.name, got, want, questionOf(m.name))
		}
	}
}
