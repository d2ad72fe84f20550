package config

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// ownSettings are the settings that belong to one director, because they name
// it, its place on the network or its files. `ipvsd apply --all` leaves them, and
// the priority in each [[group]], as they are on each director.
var ownSettings = map[string][]string{
	"director":     {"state_dir"},
	"http":         {"listen"},
	"cluster":      {"name", "listen", "key_file", "priority", "interface"},
	"cluster.sync": {"interface"},
}

// ownPlace is the place of one of these settings. key is "" for the header of
// its table.
type ownPlace struct{ table, group, key string }

// ownParts is what a file has of a director's own settings.
type ownParts struct {
	lines  map[ownPlace]int // of the settings and of the headers of their tables
	values map[ownPlace]any
}

// parseAlone reads the TOML of one file as the loader does, and accepts no mistake.
func parseAlone(name string, text []byte) (map[string]any, *position, Errors) {
	r := newDiagnostics(name, nil)
	tree, root := r.parse(text, 0)
	return tree, root, r.allErrors()
}

// ownPlaces finds a director's own settings. With whole, each must end on the line where it begins.
func ownPlaces(text []byte, whole bool) (ownParts, Errors) {
	tree, root, problems := parseAlone("", text)
	if len(problems) > 0 {
		return ownParts{}, problems
	}
	lines := strings.Split(withoutInvisibles(string(text)), "\n")
	own := ownParts{map[ownPlace]int{}, map[ownPlace]any{}}
	add := func(at ownPlace, table *position, values map[string]any, keys ...string) {
		if table != nil && strings.HasPrefix(strings.TrimSpace(lines[table.line-1]), "[") {
			own.lines[at] = table.line
		}
		for _, key := range keys {
			value, ok := values[key]
			if !ok {
				continue
			}
			n := max(table.lineOf(key), 1)
			if name, _, _ := strings.Cut(lines[n-1], "="); strings.TrimSpace(name) != key || whole && !valid(lines[n-1]+"\n") {
				const format = "%s is a per-director setting; write it and its whole value on a line of its own below %s, " +
					"so that each director can keep its own value"
				problems = append(problems, Problem{Line: n, Text: fmt.Sprintf(format, key, header(at.table))})
			}
			place := ownPlace{at.table, at.group, key}
			own.lines[place], own.values[place] = n, value
		}
	}
	for _, table := range slices.Sorted(maps.Keys(ownSettings)) {
		n, values := root, tree
		for part := range strings.SplitSeq(table, ".") {
			n = n.get(part)
			values, _ = values[part].(map[string]any)
		}
		add(ownPlace{table: table}, n, values, ownSettings[table]...)
	}
	for i, group := range tablesOf(tree["group"]) {
		table, _ := group.(map[string]any)
		name, _ := table["name"].(string)
		add(ownPlace{table: "group", group: name}, root.get("group").item(i), table, "priority")
	}
	if len(problems) > 0 {
		return ownParts{}, problems
	}
	return own, nil
}

// KeepOwnSettings returns the text of a file that another director sent, with
// this director's own settings from its present file. lines has the line in
// sent for each line of the result, or 0. Mistakes in sent are of type Errors.
func KeepOwnSettings(present, sent []byte) (text []byte, lines []int, err error) {
	mine, problems := ownPlaces(present, true)
	if len(problems) > 0 {
		return nil, nil, fmt.Errorf("line %d of this director's current configuration file: %s", problems[0].Line, problems[0].Text)
	}
	theirs, problems := ownPlaces(sent, true)
	if len(problems) > 0 {
		return nil, nil, problems
	}
	text, lines = replaceLines(present, sent, mine.lines, theirs.lines)
	// A line can look like a setting and be part of something else, so only the result tells.
	kept, problems := ownPlaces(text, true)
	maps.DeleteFunc(mine.values, func(at ownPlace, _ any) bool { // a group may be removed
		return at.group != "" && theirs.lines[ownPlace{table: at.table, group: at.group}] == 0
	})
	if len(problems) > 0 || !reflect.DeepEqual(kept.values, mine.values) {
		return nil, nil, Errors{{Text: "this director can't merge its per-director settings into this configuration; " +
			"write [cluster], [cluster.sync], [[group]], [director] and [http] as headers, with one key on each line"}}
	}
	return text, lines, nil
}

// ChangedOwnSettings names the settings that differ in two files, and that [KeepOwnSettings] keeps.
func ChangedOwnSettings(present, next []byte) (names []string) {
	before, _ := ownPlaces(present, false) // a file with errors is never sent
	after, _ := ownPlaces(next, false)
	for _, places := range []map[ownPlace]int{before.lines, after.lines} {
		for at := range places {
			removed := at.group != "" && after.lines[ownPlace{table: at.table, group: at.group}] == 0
			if !removed && !reflect.DeepEqual(before.values[at], after.values[at]) {
				names = append(names, header(at.table)+" "+at.key)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// replaceLines returns sent with the lines mine of present instead of its lines theirs.
func replaceLines(present, sent []byte, mine, theirs map[ownPlace]int) (text []byte, lines []int) {
	presentLines := strings.Split(string(present), "\n")
	instead, after, end := map[int]string{}, map[int][]string{}, map[string][]string{}
	for at, line := range theirs {
		if at.key != "" {
			instead[line] = "" // also if this director has no such setting
		}
	}
	for at, line := range mine {
		own := presentLines[line-1]
		if at.key == "" {
			continue
		}
		if there, ok := theirs[at]; ok {
			instead[there] = own
		} else if there, ok := theirs[ownPlace{table: at.table, group: at.group}]; ok {
			after[there] = append(after[there], own)
		} else if at.group == "" {
			end[at.table] = append(end[at.table], own)
		}
	}
	var out []string
	add := func(from int, more ...string) {
		slices.Sort(more)
		for _, line := range more {
			out, lines = append(out, line), append(lines, from)
		}
	}
	sentLines := strings.Split(strings.TrimSuffix(string(sent), "\n"), "\n")
	for i, line := range sentLines {
		if own, ok := instead[i+1]; !ok {
			add(i+1, line)
		} else if own != "" {
			add(i+1, own)
		}
		add(0, after[i+1]...)
	}
	for _, table := range slices.Sorted(maps.Keys(end)) {
		add(0, "["+table+"]")
		add(0, end[table]...)
	}
	return []byte(strings.Join(out, "\n") + "\n"), lines
}

// SharedHash identifies the part of a file that all directors can share: it is
// equal for files that differ only in the directors' own settings.
func SharedHash(text []byte) string {
	places, _ := ownPlaces(text, false) // a file with errors is never sent
	own := map[int]bool{}
	for _, line := range places.lines {
		own[line] = true
	}
	sum := sha256.New()
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line != "" && !own[i+1] {
			sum.Write([]byte(line + "\n"))
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}
