// Package ldirectord imports the files of ldirectord 4.12.0, the last version that changed its behavior (2021). It
// interprets them in the same way, including typing errors that ldirectord silently reads as something else. It also
// understands files that ldirectord rejects although their meaning is clear, and adds a note for each such place.
//
// These files read the old file:
//   - parse.go: lines, comments and sections, also with wrong indentation or spelling; directive.go: all directives,
//     where they may stand, and the notes about their values
//   - section.go: virtual=, one that is there twice, and the usual service of a port; read_real_line.go: real=;
//     read_fallback.go: fallback=; read_values.go: numbers, times, yes and no, quotes and the rest
//   - resolve_names.go: IP addresses, names of hosts and ports
//
// These write the new one:
//   - choose_check_type.go: which check replaces checktype and service; its times, also if the old file has none
//   - write_check.go: its port, request, answer, login and certificate; convert_pattern.go: Perl's regular expressions
//   - write_virtual.go: name, scheduler, persistence, fallback; write_real_servers.go: ranges, weights, ports, and a
//     server that is there twice; write_mail_and_hooks.go: also maintenancedir
//   - write_general_sections.go: [director], the most common times in [check], and what counts if several files differ
//   - unsupported.go: directives without a counterpart; dependent_lines.go: those whose effect depends on fork or checktype
//
// A director can also run with the old file. load.go converts it in memory, and adds what has no key, with
// complete_check.go for the checks; notes.go decides which notes are errors then.
package ldirectord

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// Convert imports files. The global directives of each file apply only to its
// own virtual services.
func Convert(files []convert.File, opts convert.Options) convert.Result {
	var list []*parsed
	for _, f := range files {
		list = append(list, parse(f, opts, false))
	}
	b := build(list, opts)
	var notes convert.Notes
	for _, p := range list {
		notes = append(notes, p.notes...)
	}
	convert.DisableInvalid(b.doc, func(t *emit.Table, what string) {
		notes.Dropped(cmp.Or(b.places[t], convert.Position{File: files[0].Name}), "%s", what)
	})
	convert.RemoveWhereNeeded(b.doc)
	return convert.Result{Doc: b.doc, Notes: convert.Sort(notes, files), Secrets: b.secrets}
}

// build writes the document.
func build(files []*parsed, opts convert.Options) *builder {
	b := &builder{opts: opts, files: files, doc: new(emit.Document), names: map[string]bool{}, places: map[*emit.Table]convert.Position{}}
	for _, p := range files {
		b.doc.Comment(fmt.Sprintf("Imported from ldirectord's %s by \"ipvsd config import\".", p.name))
		b.doc.Comment(trimmed(p.head)...)
		b.director(p)
		for _, v := range p.virtuals {
			b.plans = append(b.plans, p.plan(v))
		}
	}
	b.hostNames = newHostNames(b.plans)
	b.mostCommonTimes()
	for _, p := range b.files {
		b.notifications(p)
	}
	for _, p := range b.files {
		b.checkDefaults(p)
		b.doc.Comment(p.leftovers(p.globals)...)
	}
	for _, pl := range b.plans {
		w := &virtualWriter{builder: b, checkChoice: pl, t: b.doc.Array("virtual")}
		w.write()
	}
	for _, p := range b.files {
		b.remarkOnSharedChecks(p)
		b.doc.End(trimmed(p.tail)...)
	}
	return b
}

// parsed is a file after parsing.
type parsed struct {
	name     string
	opts     convert.Options
	head     []string // comments at the top of the file, and those that belong to no directive
	tail     []string
	globals  items
	virtuals []*virtual
	execute  []string // the values of all execute lines
	hosts    map[hostQuery]netip.Addr
	noAnswer bool // of the name server; a director doesn't wait for it once more for each name
	notes    convert.Notes

	// A director loads the file, and nobody reads the output. It gets these instead of notes.
	loading              bool
	rejected, unrunnable []config.Problem
	warnings             []config.Warning
}

// item is a directive and its comments.
type item struct {
	line  int
	name  string
	value string // the rest of the line, as ldirectord reads it
	full  string // value including the part that ldirectord cuts off at a #
	sorry fallbackServer
	latin bool // the line isn't UTF-8, and was read as Latin-1
	emit.Comments
	reading
}

// bytes returns a part of the line as the file has it.
func (i *item) bytes(text string) string {
	if !i.latin {
		return text
	}
	var b []byte
	for _, c := range text {
		b = append(b, byte(c))
	}
	return string(b)
}

// items are the last directives of each name, in the order of the file.
type items []*item

// get returns a directive, or nil if it is missing or invalid.
func (list items) get(name string) *item {
	for _, i := range list {
		if i.name == name && !i.bad {
			return i
		}
	}
	return nil
}

// add adds a directive and removes an earlier one with the same name.
func (list *items) add(i *item) {
	*list = slices.DeleteFunc(*list, func(old *item) bool {
		if old.name == i.name {
			i.Above = append(old.Above, i.Above...)
		}
		return old.name == i.name
	})
	*list = append(*list, i)
}

// virtual is the section of one virtual service.
type virtual struct {
	*item
	v6       bool
	host     string // "" for a firewall mark
	port     string // as written in the file
	mark     string
	items    items // all directives except for real
	lines    []realLine
	protocol string // tcp, udp, or "" for a firewall mark
	service  string // the service that a negotiate check tests
	addr     address
	number   uint16 // the port number
	off      bool   // no valid virtual service can be written
}

// realLine is a real= line and its contents.
type realLine struct {
	*item
	server
	ok bool
}

// global returns a global directive, or nil if it is missing or invalid.
func (p *parsed) global(name string) *item { return p.globals.get(name) }

// own returns a directive of the section, or nil if it is missing or invalid.
func (v *virtual) own(name string) *item { return v.items.get(name) }

// either returns the section's own directive, or else the global one.
func (p *parsed) either(v *virtual, name string) *item {
	return cmp.Or(v.own(name), p.global(name))
}
