package api

import (
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// exposition writes metric families in the text format or in OpenMetrics. It
// uses one buffer and doesn't allocate per sample.
type exposition struct {
	w           io.Writer
	openMetrics bool
	buf         []byte
	next        head  // of the family whose first sample is still to come; empty name: none
	err         error // the first error; nothing is written after it
}

// head contains the lines before the samples of a family.
type head struct {
	name string
	kind kind
	help string
}

const expositionBuffer = 32 << 10

func newExposition(w io.Writer, openMetrics bool) *exposition {
	return &exposition{w: w, openMetrics: openMetrics, buf: make([]byte, 0, expositionBuffer)}
}

// kind is a metric's type.
type kind string

const (
	counter kind = "counter"
	gauge   kind = "gauge"
)

// family begins a metric family. A family without samples isn't written.
func (e *exposition) family(name string, k kind, help string) { e.next = head{name, k, help} }

// begin writes the head of a family before its first sample. OpenMetrics omits
// the suffix of a counter from the family name but not from the samples.
func (e *exposition) begin() {
	h := e.next
	e.next = head{}
	if e.openMetrics && h.kind == counter {
		h.name = strings.TrimSuffix(h.name, "_total")
	}
	e.buf = append(e.buf, "# HELP "...)
	e.buf = append(e.buf, h.name...)
	e.buf = append(e.buf, ' ')
	e.buf = append(e.buf, h.help...) // our own text needs no escaping
	e.buf = append(e.buf, "\n# TYPE "...)
	e.buf = append(e.buf, h.name...)
	e.buf = append(e.buf, ' ')
	e.buf = append(e.buf, h.kind...)
	e.buf = append(e.buf, '\n')
}

// sample writes one value. The labels come from formatLabel.
func (e *exposition) sample(name string, value uint64, labels ...string) {
	e.end(strconv.AppendUint(e.series(name, labels), value, 10))
}

func (e *exposition) ratio(name string, value float64, labels ...string) {
	e.end(strconv.AppendFloat(e.series(name, labels), value, 'g', -1, 64))
}

// series returns the buffer with the beginning of a line. The caller appends the value, and passes the result to end.
func (e *exposition) series(name string, labels []string) []byte {
	if e.next.name != "" {
		e.begin()
	}
	buf := append(e.buf, name...)
	separator := byte('{')
	for _, l := range labels {
		buf = append(buf, separator)
		buf = append(buf, l...)
		separator = ','
	}
	if len(labels) > 0 {
		buf = append(buf, '}')
	}
	return append(buf, ' ')
}

func (e *exposition) end(buf []byte) {
	e.buf = append(buf, '\n')
	if len(e.buf) > expositionBuffer-1<<10 {
		_ = e.flush() // the error is kept in e.err
	}
}

func (e *exposition) flush() error {
	if e.err == nil && len(e.buf) > 0 {
		_, e.err = e.w.Write(e.buf)
	}
	e.buf = e.buf[:0]
	return e.err
}

var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

func formatLabel(name, value string) string {
	return name + `="` + labelEscapes.Replace(labelValue(value)) + `"`
}

// labelValue replaces invalid UTF-8, which would make the whole scrape invalid.
func labelValue(value string) string {
	if utf8.ValidString(value) {
		return value
	}
	return string([]rune(value)) // turns an invalid byte into U+FFFD
}

func (e *exposition) single(name string, k kind, help string, value uint64) {
	e.family(name, k, help)
	e.sample(name, value)
}

// byLabel writes a family with one label, sorted by label value. The values in always
// have a series from the start, so that a rate or an alert works before the first event.
func (e *exposition) byLabel(name string, k kind, help, label string, values map[string]uint64, always ...string) {
	e.family(name, k, help)
	keys := slices.AppendSeq(slices.Clone(always), maps.Keys(values))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		e.sample(name, values[key], formatLabel(label, key))
	}
}

func boolValue(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// seconds returns t as Unix time.
func seconds(t time.Time) uint64 { return uint64(max(t.Unix(), 0)) }
