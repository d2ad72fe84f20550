// Package emit writes the configuration file of an import in TOML, formatted as a person would write it: tables are
// in the order of reference.toml, tables below a [[virtual]] are indented, and comments are kept and aligned. It
// decides how times, texts and comments are written, but knows nothing of the keys' meaning.
//
//	var d emit.Document
//	d.Table("check").Set("interval", 2*time.Second) // [check], created on first use
//	v := d.Array("virtual")                         // adds a [[virtual]]
//	v.Set("address", "192.0.2.10:80").Note("www")   // address = "192.0.2.10:80"    # www
//	v.Table("check").Set("type", "http")            // [virtual.check]
//	v.Array("real").Disable()                       // a [[virtual.real]] as a comment
//
// Setting a key again changes its value and keeps its position, unless the key is disabled.
package emit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// Document is a configuration file. The zero value is an empty file.
type Document struct {
	root Table // has no name and no keys
	end  []string
}

// Table is a table or an element of an array of tables.
type Table struct {
	name       string // full name, such as "virtual.check"
	array      bool
	off        bool
	above      []string // comments above the header
	hasContent bool     // the table has keys or comments below its header
	keys       []*Key
	tables     []*Table
}

// Key is a key and its value, or a comment between the keys, which has no name.
type Key struct {
	name  string
	value any
	note  string
	off   bool
}

// Inline is an inline table.
type Inline []Pair

// Pair is a key and its value in an Inline.
type Pair struct {
	Key   string
	Value any
}

// Comments are the comments of a setting in the file that is imported.
type Comments struct {
	Above []string
	After string // on the same line
}

// Take returns all comments and removes them, so that they are written only once.
func (c *Comments) Take() []string {
	list := slices.Clip(c.Above)
	if c.After != "" {
		list = append(list, c.After)
	}
	*c = Comments{}
	return list
}

// Comment adds comment lines at the top of the file.
func (d *Document) Comment(lines ...string) { d.root.above = append(d.root.above, lines...) }

// End adds comment lines at the end of the file.
func (d *Document) End(lines ...string) { d.end = append(d.end, lines...) }

// Table returns the table with this name and creates it if necessary.
func (d *Document) Table(name string) *Table { return d.root.Table(name) }

// Array adds an element to the array of tables with this name.
func (d *Document) Array(name string) *Table { return d.root.Array(name) }

// Arrays returns the elements of an array of tables in order.
func (d *Document) Arrays(name string) []*Table {
	return slices.DeleteFunc(slices.Clone(d.root.tables), func(t *Table) bool { return !t.array || t.name != name })
}

// Append adds the contents of another document. It returns the keys, such as
// "check.interval", that have different values in both; the values of d are
// kept.
func (d *Document) Append(other *Document) (conflicts []string) {
	d.end = append(d.end, other.end...)
	return d.root.merge(&other.root)
}

func (t *Table) merge(other *Table) (conflicts []string) {
	t.above = append(t.above, other.above...)
	for _, k := range other.keys {
		switch mine := t.Get(k.name); {
		case k.name == "" || mine == nil:
			t.keys = append(t.keys, k)
		case text(mine.value) != text(k.value):
			conflicts = append(conflicts, t.name+"."+k.name)
		}
	}
	for _, sub := range other.tables {
		if i := slices.IndexFunc(t.tables, func(o *Table) bool { return !o.array && o.name == sub.name }); i >= 0 {
			conflicts = append(conflicts, t.tables[i].merge(sub)...)
		} else {
			t.tables = append(t.tables, sub)
		}
	}
	t.hasContent = true
	return conflicts
}

// Table returns the table with this name below t and creates it if necessary.
func (t *Table) Table(name string) *Table {
	for _, sub := range t.tables {
		if !sub.array && sub.name == t.fullName(name) {
			return sub
		}
	}
	return t.add(&Table{name: t.fullName(name)})
}

// Array adds an element to the array of tables with this name below t.
func (t *Table) Array(name string) *Table {
	return t.add(&Table{name: t.fullName(name), array: true})
}

func (t *Table) fullName(name string) string { return strings.TrimPrefix(t.name+"."+name, ".") }

func (t *Table) add(sub *Table) *Table {
	t.hasContent = true
	t.tables = append(t.tables, sub)
	return sub
}

// Comment adds comment lines. They go above the header while the table is
// empty, and after its last key otherwise.
func (t *Table) Comment(lines ...string) {
	if !t.hasContent {
		t.above = append(t.above, lines...)
		return
	}
	for _, c := range lines {
		t.keys = append(t.keys, &Key{note: c})
	}
}

// Set sets a key and returns it.
func (t *Table) Set(key string, value any) *Key {
	switch value.(type) {
	case string, bool, int, int64, uint16, uint32, time.Duration, []string, Inline, []Inline:
	default:
		panic("emit: a value of no type that can be written")
	}
	t.hasContent = true
	if k := t.Get(key); k != nil && !k.off {
		k.value = value
		return k
	}
	k := &Key{name: key, value: value}
	t.keys = append(t.keys, k)
	return k
}

// Move sets a key and moves the comments of the original setting to it.
func (t *Table) Move(from *Comments, key string, value any) *Key {
	t.Comment(from.Above...)
	k := t.Set(key, value).Note(from.After)
	*from = Comments{}
	return k
}

// Get returns a key, or nil. It returns a disabled key only if there is no
// enabled one.
func (t *Table) Get(key string) (found *Key) {
	for _, k := range t.keys {
		if k.name == key && (found == nil || found.off) {
			found = k
		}
	}
	return found
}

// Disable writes the table and everything below it as a comment.
func (t *Table) Disable() *Table {
	t.off = true
	return t
}

// DisableKeys writes all keys of the table as comments, but not its header.
func (t *Table) DisableKeys() {
	for _, k := range t.keys {
		k.off = true
	}
}

// Name returns the full name of the table, such as "virtual.check".
func (t *Table) Name() string { return t.name }

// Disabled reports whether the table is written as a comment.
func (t *Table) Disabled() bool { return t.off }

func (k *Key) Value() any { return k.value }

// Note adds a comment after the value.
func (k *Key) Note(text string) *Key {
	if k.note != "" && text != "" {
		k.note += "; "
	}
	k.note += text
	return k
}

// Disable writes the key as a comment.
func (k *Key) Disable() *Key {
	k.off = true
	return k
}

// order is the order of the top-level tables, as in reference.toml.
var order = []string{"http", "director", "sysctl", "ipvs", "check", "hooks", "email", "cluster", "group", "vip", "virtual"}

// Columns of the comments after values. Comments start at column, or further
// right if the values are longer, but at most at lastColumn.
const (
	column     = 33
	lastColumn = 49
)

// Bytes returns the document as TOML.
func (d *Document) Bytes() []byte { return []byte(d.write().String()) }

// Tables returns the table of each line of the output of Bytes, by line number.
// Lines outside of tables have none.
func (d *Document) Tables() []*Table { return d.write().tables }

func (d *Document) write() *writer {
	w := &writer{tables: make([]*Table, 1)} // there is no line 0
	for _, c := range d.root.above {
		w.comment("", c)
	}
	tables := slices.Clone(d.root.tables)
	slices.SortStableFunc(tables, func(a, b *Table) int { return cmp.Compare(slices.Index(order, a.name), slices.Index(order, b.name)) })
	for _, t := range tables {
		w.table(t, "", false)
	}
	if len(d.end) > 0 && w.Len() > 0 {
		w.line("")
	}
	for _, c := range d.end {
		w.comment("", c)
	}
	return w
}

type writer struct {
	strings.Builder
	current *Table
	tables  []*Table // by line number
}

// table writes a table and everything below it. A table without keys needs no
// header, unless it is an element of an array.
func (w *writer) table(t *Table, indent string, off bool) {
	w.current = t
	off = off || t.off
	if w.Len() > 0 && (t.array || len(t.keys)+len(t.above) > 0) {
		w.line("")
	}
	for _, c := range t.above {
		w.comment(indent, c)
	}
	enabled := slices.ContainsFunc(t.keys, func(k *Key) bool { return k.name != "" && !k.off })
	switch {
	case t.array:
		w.line(indent + commentSign(off) + "[[" + t.name + "]]")
	case len(t.keys) > 0:
		w.line(indent + commentSign(off || !enabled) + "[" + t.name + "]")
	}
	w.keys(t.keys, indent, off)
	if len(t.tables) > 0 && !strings.Contains(t.name, ".") {
		indent += "  "
	}
	for _, sub := range t.tables {
		w.table(sub, indent, off)
	}
}

func (w *writer) line(s string) {
	w.WriteString(s + "\n")
	w.tables = append(w.tables, w.current)
}

// keys writes keys and aligns the comments after their values.
func (w *writer) keys(keys []*Key, indent string, off bool) {
	set := func(k *Key) (code string, width int) {
		code = commentSign(off || k.off) + k.name + " = " + text(k.value)
		return code, utf8.RuneCountInString(code)
	}
	at := column
	for _, k := range keys {
		if _, width := set(k); k.name != "" && k.note != "" && width+2 <= lastColumn {
			at = max(at, width+2)
		}
	}
	for _, k := range keys {
		if k.name == "" {
			w.comment(indent, k.note)
			continue
		}
		code, width := set(k)
		if k.note != "" {
			code += strings.Repeat(" ", max(at-width, 3)) + "# " + clean(k.note)
		}
		w.line(indent + code)
	}
}

// commentSign returns what makes a line a comment, if it is off.
func commentSign(off bool) string {
	if off {
		return "# "
	}
	return ""
}

func (w *writer) comment(indent, text string) {
	w.line(strings.TrimRight(indent+"# "+clean(text), " "))
}

// clean removes characters that TOML does not allow in comments, or that would control a terminal.
func clean(s string) string {
	return strings.TrimRight(escape.Printable(strings.ReplaceAll(s, "\t", "    "), ' '), " ")
}

func text(value any) string {
	switch v := value.(type) {
	case string:
		return quote(v)
	case bool:
		return strconv.FormatBool(v)
	case time.Duration:
		return quote(formatDuration(v))
	case []string:
		return list(v)
	case []Inline:
		return list(v)
	case Inline:
		pairs := make([]string, len(v))
		for i, p := range v {
			pairs[i] = p.Key + " = " + text(p.Value)
		}
		return "{ " + strings.Join(pairs, ", ") + " }"
	}
	return fmt.Sprint(value)
}

func list[T any](values []T) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = text(v)
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

// formatDuration formats a duration without trailing zero units, such as "5m" or "1h30m".
// Whole seconds below two minutes stay in seconds, such as "90s".
func formatDuration(d time.Duration) string {
	s := d.String()
	if d < 2*time.Minute && d%time.Second == 0 {
		return strconv.FormatInt(int64(d/time.Second), 10) + "s"
	}
	if d%time.Minute == 0 {
		s = strings.TrimSuffix(s, "0s")
	}
	if d%time.Hour == 0 {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// quote formats a string as TOML. It uses single quotes if double quotes would
// need a backslash, as regular expressions often do.
func quote(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if strings.ContainsAny(s, `\"`) && !strings.ContainsFunc(s, func(r rune) bool { return escape.IsControl(r) || r == '\'' }) {
		return "'" + s + "'"
	}
	var b strings.Builder
	e := json.NewEncoder(&b) // a string of JSON is one of TOML, but may have control characters
	e.SetEscapeHTML(false)
	if err := e.Encode(s); err != nil {
		panic(err)
	}
	var out strings.Builder
	for _, r := range strings.TrimSuffix(b.String(), "\n") {
		if escape.IsControl(r) {
			fmt.Fprintf(&out, `\u%04X`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}
