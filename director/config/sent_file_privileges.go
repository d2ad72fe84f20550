package config

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// useKind is what a director does with the value of a key. Permission for one kind is
// none for another.
type useKind int

const (
	runsProgram useKind = iota + 1
	sendsSecret         // to an address that the file names
	showsFile           // its content may be in status and log
	includes
	passesCapabilities
)

// useKinds has the keys that another director can't set freely, apart from those of the
// type "program". TestEveryTextKeyIsJudged has the others.
var useKinds = map[string]useKind{
	"password_file": sendsSecret, "secret_file": sendsSecret, "client_key": sendsSecret, "url_file": sendsSecret,
	"file": showsFile, "include": includes, "inherit_capabilities": passesCapabilities,
}

// use is a setting by which a configuration uses the programs and files of its
// machine.
type use struct {
	kind  useKind
	words []string // a path, a program with its arguments, or patterns
	key   string
	line  int
}

// id is equal for uses that need the same permission.
func (u use) id() string { return fmt.Sprintf("%d %q", u.kind, u.words) }

// uses returns these settings of a file, or its mistakes in TOML.
func uses(name string, text []byte) ([]use, Errors) {
	tree, root, problems := parseAlone(name, text)
	if len(problems) > 0 {
		return nil, problems
	}
	types := map[string]string{}
	for _, k := range Keys() {
		types[k.Name] = k.Type
	}
	var out []use
	var walk func(v any, at *position)
	walk = func(v any, at *position) {
		for i, one := range tablesOf(v) {
			walk(one, at.item(i))
		}
		table, _ := v.(map[string]any)
		for key, v := range table {
			u := use{kind: useKinds[key], key: key, line: at.lineOf(key)}
			if types[key] == "program" {
				u.kind = runsProgram
			}
			if u.kind == 0 && types[key] != "table of text" { // whose keys are only names
				walk(v, at.get(key))
			}
			if u.kind == 0 || v == false {
				continue
			}
			list, isList := v.([]any)
			if !isList {
				list = []any{v}
			}
			for _, word := range list {
				u.words = append(u.words, fmt.Sprint(word))
			}
			if strings.Join(u.words, "") != "" {
				out = append(out, u)
			}
		}
	}
	walk(tree, root)
	return out, nil
}

// NewPrivileges checks a file that another director sent. That director could
// otherwise get the rights of this one, by a program that it names. Allowed are
// the programs, secrets and files that the present file names as the same kind, and
// those in its directory; a program there must belong to root.
//
// sent must be the very text that is loaded afterwards: loading already opens the files
// that it names, and errors quote them. A text that is not TOML is refused.
func NewPrivileges(present *Config, sent []byte) Errors {
	wanted, out := uses(present.File, sent)
	had, _ := uses(present.File, present.Text) // it was loaded
	known := map[string]bool{}
	for _, u := range had {
		known[u.id()] = true
	}
	dir := filepath.Dir(present.File)
	for _, u := range wanted {
		if known[u.id()] || u.isBeside(present.File) {
			continue
		}
		what := fmt.Sprintf("%.200q", strings.Join(u.words, " "))
		cure := "first add this setting to " + present.File + " on the director that refuses it, and run \"ipvsd apply\" there"
		switch u.kind {
		case runsProgram:
			cure = fmt.Sprintf("move the program to %s, with the owner root, or %s", dir, cure)
		case sendsSecret, showsFile:
			cure = fmt.Sprintf("move the file to %s, or %s", dir, cure)
		case passesCapabilities:
			what = "capabilities for programs"
		}
		text := fmt.Sprintf("%s: for security, a configuration sent by another director can't add %s; %s", u.key, what, cure)
		out = append(out, Problem{File: present.File, Line: u.line, Text: text})
	}
	slices.SortFunc(out, func(a, b Problem) int { return cmp.Or(a.Line-b.Line, cmp.Compare(a.Text, b.Text)) })
	return out
}

// isBeside reports whether a use is allowed because its file is in the directory of the
// configuration file.
func (u use) isBeside(file string) bool {
	path := u.words[0]
	// After a symbolic link, ".." leads elsewhere than it seems to.
	if filepath.Dir(filepath.Clean(path)) != filepath.Dir(file) || slices.Contains(strings.Split(path, "/"), "..") {
		return false
	}
	if u.kind == runsProgram { // the other director decides what is in the configuration file and its copies
		return isRoots(path) && !strings.HasPrefix(filepath.Base(path), filepath.Base(file))
	}
	return u.kind == sendsSecret || u.kind == showsFile
}

// isRoots reports whether a path is a regular file of root.
func isRoots(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Type() != fs.FileMode(0) {
		return false
	}
	return info.Sys().(*syscall.Stat_t).Uid == 0
}
