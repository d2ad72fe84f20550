// Package convert has what the importers share. Each supported format has a package below this one with
//
//	func Convert(files []convert.File, opts convert.Options) convert.Result
//
// Convert is a pure function except for the functions in Options. It never fails. If it can't convert something, it
// adds a Note for that line and continues. The result is always valid for director/config.
//   - convert.go: how notes for the operator are sorted and merged (each importer keeps passwords out of them), the
//     path of password files, and which names and mail addresses are taken over; detect_format.go: which program a file
//     belongs to
//   - cluster_section.go: which profile replaces the old times, names of groups, addresses of directors, also examples;
//     port_names.go: the ports of names such as www, without /etc/services
//   - recognize_process_checks.go: scripts that only look for a running program, such as killall -0
//   - text.go: encodings, no-break spaces, control characters; lookups.go: names on this machine
//   - vip_keys.go: label, routes and rules of an address
//   - quiescent.go: which services remove a real server that is down; connection_sync.go: when sync is off
//   - disable_invalid.go: what is still invalid becomes a comment
package convert

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/emit"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// File is one file to import.
type File struct {
	Name string // as the user typed it
	Data []byte
}

// Note is a remark about a file.
type Note struct {
	File    string // "": all files
	Line    int    // starts at 1; 0: the whole file
	Also    []int  // further lines with the same note
	Text    string
	Dropped bool // something is missing in the output, or the operator has to do something

	// Unneeded says that Text is the name of a setting that ipvsd does not need. Sort
	// puts all of them into one note.
	Unneeded bool
}

// String returns the note as the operator sees it: "FILE:LINE: TEXT", with
// "note: " before the text if nothing is missing in the output.
func (n Note) String() string {
	text := escape.Message(n.Text)
	if !n.Dropped {
		text = "note: " + text
	}
	if len(n.Also) > 0 {
		text += " (also " + lineList(n.Also) + ")"
	}
	switch {
	case n.File == "":
		return text
	case n.Line == 0:
		return fmt.Sprintf("%s: %s", n.File, text)
	}
	return fmt.Sprintf("%s:%d: %s", n.File, n.Line, text)
}

// Position is a line of a file.
type Position struct {
	File string
	Line int
}

// Notes collects the notes of an import.
type Notes []Note

// Dropped adds a note about something that is missing in the output.
func (n *Notes) Dropped(at Position, format string, args ...any) {
	*n = append(*n, Note{File: at.File, Line: at.Line, Text: fmt.Sprintf(format, args...), Dropped: true})
}

// Info adds a note about something that works differently in ipvsd, without a
// loss for the user.
func (n *Notes) Info(at Position, format string, args ...any) {
	*n = append(*n, Note{File: at.File, Line: at.Line, Text: fmt.Sprintf(format, args...)})
}

// Unneeded adds a setting to those that ipvsd does not need.
func (n *Notes) Unneeded(at Position, name string) {
	*n = append(*n, Note{File: at.File, Line: at.Line, Text: name, Unneeded: true})
}

// InterfaceName reads the name of an interface, without the label of an alias.
// It returns "" if no interface can have the name. The note begins with about.
func (n *Notes) InterfaceName(at Position, about, text string) string {
	name, label, _ := strings.Cut(text, ":")
	if label != "" {
		n.Unneeded(at, "label")
	}
	if config.InterfaceProblem(name) != "" {
		n.Dropped(at, "%s%q can't be the name of an interface", about, text)
		return ""
	}
	return name
}

// Notes that several importers add.
const (
	// NeedsRoot is about programs that the original runs as root.
	NeedsRoot = "ipvsd runs this program as the user ipvsd, not as root; if it needs root, see \"Programs that need root\" in docs/notices.md"
	// TooManyGroups is about addresses that have another priority than the others.
	TooManyGroups = "there are too many priorities; these addresses have the one of [cluster]"
)

// maxLines is how many lines, or ranges of lines, a note lists.
const maxLines = 40

// lineList formats sorted line numbers, such as "lines 7, 9-15".
func lineList(lines []int) string {
	if len(lines) == 1 {
		return fmt.Sprintf("line %d", lines[0])
	}
	var parts []string
	for i := 0; i < len(lines); i++ {
		if len(parts) == maxLines {
			return fmt.Sprintf("lines %s and %d more", strings.Join(parts, ", "), len(lines)-i)
		}
		first, part := i, strconv.Itoa(lines[i])
		for i+1 < len(lines) && lines[i+1] == lines[i]+1 {
			i++
		}
		if i-first < 2 {
			i = first
		} else {
			part = fmt.Sprintf("%s-%d", part, lines[i])
		}
		parts = append(parts, part)
	}
	return "lines " + strings.Join(parts, ", ")
}

// Secret is the content of a file that the output refers to (password_file,
// secret_file, key_file). The output and the notes never contain it.
type Secret struct {
	Path string
	Text string
}

// Result is the result of an import.
type Result struct {
	Doc     *emit.Document
	Notes   []Note // sorted by file and line, see Sort
	Secrets []Secret

	// CheckUsers are the users as whom keepalived runs the programs of checks; "" is its default user.
	CheckUsers []string
}

// TOML returns the output as text.
func (r Result) TOML() []byte { return r.Doc.Bytes() }

// Dropped reports whether something was not converted.
func (r Result) Dropped() bool {
	return slices.ContainsFunc(r.Notes, func(n Note) bool { return n.Dropped })
}

// Sort sorts notes by file and line and merges equal ones. The last note names
// all settings that ipvsd does not need.
func Sort(notes []Note, files []File) []Note {
	order := make(map[string]int, len(files))
	for i, f := range files {
		if _, ok := order[f.Name]; !ok {
			order[f.Name] = i
		}
	}
	slices.SortStableFunc(notes, func(a, b Note) int {
		return cmp.Or(cmp.Compare(order[a.File], order[b.File]), cmp.Compare(a.Line, b.Line))
	})
	type content struct {
		file, text string
		dropped    bool
	}
	var merged []Note
	var unneeded []string
	first := make(map[content]int)
	for _, n := range notes {
		if n.Unneeded {
			if !slices.Contains(unneeded, n.Text) {
				unneeded = append(unneeded, n.Text)
			}
			continue
		}
		key := content{n.File, n.Text, n.Dropped}
		i, ok := first[key]
		if !ok {
			first[key] = len(merged)
			merged = append(merged, n)
			continue
		}
		if m := &merged[i]; m.Line != n.Line && (len(m.Also) == 0 || m.Also[len(m.Also)-1] != n.Line) {
			m.Also = append(m.Also, n.Line)
		}
	}
	if len(unneeded) > 0 {
		last := Note{Text: "not needed in ipvsd: " + strings.Join(unneeded, ", ")}
		if len(files) == 1 {
			last.File = files[0].Name
		}
		merged = append(merged, last)
	}
	return merged
}

// Options are the settings of an import and its access to names and files.
type Options struct {
	// SecretDir is the directory for files with secrets. The default is /etc/ipvsd.
	SecretDir string
	// SecretsWritten says that the caller writes Result.Secrets to files. If it is
	// false, the operator must do so, and each secret is reported as dropped.
	SecretsWritten bool
	// Host resolves a name to its first IPv4 or IPv6 address. If it is nil, no name
	// can be resolved.
	Host func(name string, v6 bool) (netip.Addr, error)
	// Port returns the port of a service name. protocol is "tcp", "udp", or "" for
	// either. If it does not know the name, or is nil, common names are still known.
	Port func(name, protocol string) (uint16, bool)
	// Directors are the addresses of all directors, if the operator gives them.
	Directors []netip.Addr
	// Ldirectord says that files of ldirectord, which have the virtual services, are
	// imported together with these.
	Ldirectord bool
	// Clustered says that the files of another format, which were imported before these, gave a [cluster].
	Clustered bool
	// Read reads a file that an imported file includes. Glob lists the files that
	// match a pattern. If they are nil, no file exists.
	Read func(path string) ([]byte, error)
	Glob func(pattern string) ([]string, error)
	// ReadProgram reads a script that an imported file runs. If it is nil, scripts are not examined.
	ReadProgram func(path string, o safefile.ReadOptions) ([]byte, error)
}

// SecretPath returns the path of a file for a secret.
func (o Options) SecretPath(name string) string {
	return path.Join(cmp.Or(o.SecretDir, "/etc/ipvsd"), strings.Trim(safeName(name), "-.")+".secret")
}

// LookupHost resolves a name, or returns an error.
func (o Options) LookupHost(name string, v6 bool) (netip.Addr, error) {
	if o.Host == nil {
		return netip.Addr{}, errors.New("names are not resolved here")
	}
	a, err := o.Host(name, v6)
	return a.Unmap(), err
}

// ReadFile reads an included file.
func (o Options) ReadFile(path string) ([]byte, error) {
	if o.Read == nil {
		return nil, fs.ErrNotExist
	}
	return o.Read(path)
}

// GlobFiles lists the files that match a pattern.
func (o Options) GlobFiles(pattern string) ([]string, error) {
	if o.Glob == nil {
		return nil, nil
	}
	return o.Glob(pattern)
}

// Pattern returns a regular expression that is compiled when it is first used: the
// importers are part of the director's program, which would compile them at each start.
func Pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// safeName replaces the characters that are not suitable for the name of a file
// or a group.
func safeName(s string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("._-", r) {
			return r
		}
		return '-'
	}, s)
}

// NewName reports whether a virtual service can have a name, and adds it to those
// that are in use.
func NewName(names map[string]bool, name string) bool {
	invalid := len(name) > config.MaxName || strings.ContainsAny(name, ":/") || strings.ContainsFunc(name, config.IsUnprintable)
	if name == "" || names[name] || invalid {
		return false
	}
	names[name] = true
	return true
}

// MailAddress parses a mail address and reports whether director/config accepts
// it. An address without a host gets @localhost; ldirectord and keepalived
// leave such addresses to the local mail server.
func MailAddress(text string) (string, bool) {
	text = strings.TrimSpace(text)
	if text != "" && !strings.ContainsAny(text, "@<> \t\"") {
		text += "@localhost"
	}
	return text, config.MailProblem(text) == ""
}

// PatternProblem says why a regular expression is none of RE2, or returns "".
func PatternProblem(pattern string) string {
	if _, err := regexp.Compile(pattern); err != nil {
		return fmt.Sprintf("ipvsd's regular expressions (RE2) don't support it (%s)", strings.TrimPrefix(err.Error(), "error parsing regexp: "))
	}
	return ""
}
