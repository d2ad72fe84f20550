package main

import "testing"

func TestWithRows(t *testing.T) {
	const (
		head = "Text.\n\n|---|---|---|---|---|---|---|\n"
		cpu  = "| processor | 1 % | keepalived 2 % | 0.50 | `cpu` | qemu 6.1 | 2026-01-01 |\n"
		gone = "| gone | 1 MB | keepalived 2 MB | 0.50 | `memory` | qemu 6.1 | 2026-01-01 |\n"
		idle = "| idle | 2 % | keepalived 1 % | 2.00 | `idle` | qemu 6.1 | 2026-01-01 |\n"
		now  = "| memory | 3 MB | keepalived 2 MB | 1.50 | `memory` | qemu 6.1 | 2026-02-02 |\n"
		tail = "\n## More\n\n| another | table |\n"
	)
	got, err := withRows(head+cpu+gone+idle+tail, []result{{"memory", "3 MB", "keepalived 2 MB", "1.50", "`memory`", "qemu 6.1", "2026-02-02"}})
	if want := head + cpu + now + idle + tail; got != want || err != nil {
		t.Errorf("got error %v and\n%s\nwant\n%s", err, got, want)
	}
}
