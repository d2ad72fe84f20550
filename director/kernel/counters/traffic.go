package counters

import (
	"bytes"
	"strconv"
	"time"
)

// Traffic counts what IPVS has forwarded for its virtual services.
type Traffic struct {
	Connections uint64
	Packets     uint64 // of clients
	Replies     uint64 // packets of real servers, with nat
}

const busyFrom = 10_000 // packets a second

// Meter measures the traffic. The zero value is ready for use.
type Meter struct {
	procFile
	Total          Traffic   // as of the last Read
	Connections    float64   // new ones in a second, over at least a second
	LastConnection time.Time // the last Read that found a new one

	packets float64 // in a second
	first   Traffic
	began   time.Time
}

// Busy reports whether there are so many packets that the cost of a packet socket matters.
func (m *Meter) Busy() bool { return m.packets >= busyFrom }

// Read updates the meter. After an error, there is no traffic.
func (m *Meter) Read(now time.Time) error {
	text, err := m.read("ip_vs_stats_percpu", true)
	m.update(parseTraffic(text), now)
	return err
}

func (m *Meter) update(t Traffic, now time.Time) {
	if t.Connections != m.Total.Connections {
		m.LastConnection = now
	}
	m.Total = t
	seconds := now.Sub(m.began).Seconds()
	if seconds < 1 {
		return
	}
	m.Connections = max(float64(t.Connections)-float64(m.first.Connections), 0) / seconds // `ipvsadm -Z` resets them
	m.packets = max(float64(t.Packets+t.Replies)-float64(m.first.Packets+m.first.Replies), 0) / seconds
	m.first, m.began = t, now
}

// parseTraffic adds the line of each processor, because the kernel's own sum is up to 2 s old. That follows them, after a "~".
func parseTraffic(text []byte) (t Traffic) {
	const titles = 2
	text, _, _ = bytes.Cut(text, []byte("~"))
	row := 0
	for line := range bytes.Lines(text) {
		if row++; row <= titles {
			continue
		}
		_, line = cutHex(line) // the processor
		connections, line := cutHex(line)
		packets, line := cutHex(line)
		replies, _ := cutHex(line)
		t.Connections += connections
		t.Packets += packets
		t.Replies += replies
	}
	return t
}

func cutHex(line []byte) (n uint64, rest []byte) {
	field, rest, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
	if len(field) > 0 {
		n, _ = strconv.ParseUint(string(field), 16, 64) // the kernel's own text
	}
	return n, rest
}
