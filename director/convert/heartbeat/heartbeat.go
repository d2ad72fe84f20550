// Package heartbeat imports the three files of Linux-HA's heartbeat, versions 1 to 3 without a cluster resource
// manager. They become [cluster] and [[vip]]. The virtual services are in ldirectord's file, which haresources names.
//   - ha_cf.go: reads ha.cf (the nodes and how they communicate), and what becomes of directives that ipvsd lacks
//   - haresources.go: reads the addresses that move, and the other resources such as scripts
//   - cluster_section.go: writes [cluster], [[group]] and [[vip]]: priorities, the profile for deadtime, witnesses, a
//     missing interface; heartbeat.go: authkeys, and which of the three a renamed file is
package heartbeat

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// The usual names of the three files.
const (
	haCF        = "ha.cf"
	haResources = "haresources"
	authKeys    = "authkeys"
)

// kindOf returns the usual name of a file, which may have another one.
func kindOf(f convert.File) string {
	switch name := filepath.Base(f.Name); name {
	case haCF, haResources, authKeys:
		return name
	}
	for _, l := range lines(f) {
		switch {
		case l.words[0] == "auth" && len(l.words) == 2:
			return authKeys
		case slices.Contains(directives, l.words[0]):
			return haCF
		case len(l.words) > 1:
			return haResources
		}
	}
	return haCF
}

// line is a non-empty line, split into words.
type line struct {
	convert.Position
	emit.Comments
	words []string
}

// arg returns an argument of the directive, or "".
func (l line) arg(i int) string {
	if i+1 < len(l.words) {
		return l.words[i+1]
	}
	return ""
}

// lines splits a file into lines. A backslash at the end joins a line with the
// next one. Comments belong to the line below them, and those at the end of the
// file to the last line.
func lines(f convert.File) (list []line) {
	empty := line{Position: convert.Position{File: f.Name}}
	next := empty
	for i, raw := range strings.Split(f.Text(), "\n") {
		code, comment, _ := strings.Cut(raw, "#")
		code, more := strings.CutSuffix(strings.TrimSpace(code), `\`)
		comment = strings.TrimSpace(strings.TrimLeft(comment, "#"))
		if len(next.words) == 0 {
			next.Line = i + 1
		}
		next.words = append(next.words, strings.Fields(code)...)
		switch {
		case len(next.words) > 0:
			next.After = strings.TrimSpace(next.After + " " + comment)
		case comment != "":
			next.Above = append(next.Above, comment)
		}
		if len(next.words) > 0 && !more {
			list = append(list, next)
			next = empty
		}
	}
	if len(next.words) > 0 {
		return append(list, next)
	}
	if len(list) > 0 {
		last := &list[len(list)-1]
		last.Above = append(last.Above, next.Above...)
	}
	return list
}

// importer holds the state of one import.
type importer struct {
	convert.Notes
	opts  convert.Options
	doc   emit.Document
	first convert.Position // of the first line
	haConfig
	moves []resourceGroup
	mail  []string // the recipients of MailTo
}

// begin moves the comments above the first line, which are about the whole file, to
// the top of the output.
func (im *importer) begin(l *line) {
	if im.first.Line == 0 {
		im.first = l.Position
		im.doc.Comment(l.Above...)
		l.Above = nil
	}
}

// Convert imports ha.cf, haresources and authkeys, in any order. Each of them
// may be missing.
func Convert(files []convert.File, opts convert.Options) convert.Result {
	im := &importer{opts: opts}
	for _, f := range files {
		switch kindOf(f) {
		case haCF:
			for _, l := range lines(f) {
				im.directive(l)
			}
		case haResources:
			im.resources(f)
		case authKeys:
			// The key is made for SHA-1 or weaker algorithms. key_file replaces it.
			im.Unneeded(convert.Position{File: f.Name}, "authkeys")
		}
	}
	im.noteUnknownNodes()
	im.cluster()
	if len(im.mail) > 0 {
		im.doc.Table("email").Set("to", im.mail)
		im.doc.Table("email").Set("role_changes", true)
	}
	return convert.Result{Doc: &im.doc, Notes: convert.Sort(im.Notes, files)}
}
