package keepalived

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// roleProgram is a notify program of an instance or a sync group.
type roleProgram struct {
	n     *node
	argv  []string
	group string // the [[group]] whose role counts; "": all addresses move together
}

// hooks writes [cluster.hooks], the programs that run when the role changes and when the director stops.
func (c *cluster) hooks() {
	several := false
	for _, r := range []struct{ key, word, state string }{
		{"active", "notify_master", "MASTER"},
		{"standby", "notify_backup", "BACKUP"},
		{"fault", "notify_fault", "FAULT"},
		{"stop", "notify_stop", "STOP"},
	} {
		var list []roleProgram
		for _, u := range c.units {
			list = append(list, c.programsOf(u, r.word, r.state)...)
		}
		if len(list) == 0 {
			continue
		}
		argv, together := roleCommand(list)
		if len(argv[len(argv)-1]) > maxHookText {
			c.noteDropped(list[0].n, "too many different programs; set %s in [cluster.hooks] to a single program that reads "+
				"IPVSD_GROUP", r.key)
			continue
		}
		several = several || together && r.key != "stop" // which is never repeated
		set(c.t.Table("hooks"), list[0].n, r.key, argv)
	}
	if several {
		c.t.Table("hooks").Set("retries", 0).Note("as in keepalived; a retry would also repeat the programs that succeeded")
	}
}

// programsOf returns the programs of a unit for one state: those of the keyword, and those of notify.
func (c *cluster) programsOf(u *failoverUnit, word, state string) (list []roleProgram) {
	blocks := u.instances
	if u.sync != nil {
		blocks = append(slices.Clip(blocks), u.sync)
	}
	for _, block := range blocks {
		for _, n := range []*node{block.last(word), block.last("notify")} {
			p := roleProgram{n: n, argv: c.commandLine(n)}
			if len(p.argv) == 0 {
				continue
			}
			if n.key() == "notify" {
				kind, priority := "GROUP", int64(0)
				if block != u.sync {
					kind, priority = "INSTANCE", c.priorityOf(block)
				}
				p.argv = append(p.argv, kind, block.arg(0), state, strconv.FormatInt(priority, 10))
			}
			switch {
			case state == "STOP":
			case c.grouped && u.group == "":
				c.noteDropped(n, "%s has no [[group]] in the output, so it has no role of its own; "+
					"this program isn't in the output", u.name)
				continue
			case c.grouped:
				p.group = u.group
			case len(c.units) > 1:
				c.note(n, "at most one instance or sync group has VIPs, so all have the same role, "+
					"and this program runs whenever the director enters this state")
			}
			c.Dropped(n.Position, convert.NeedsRoot)
			list = append(list, p)
		}
	}
	return list
}

// roleCommand returns one command that runs the programs of the group whose role changed, one after the other.
// together says that there are several for one change.
func roleCommand(list []roleProgram) (argv []string, together bool) {
	if len(list) == 1 && list[0].group == "" {
		return list[0].argv, false
	}
	var groups, cases []string
	lines := make(map[string][]string)
	for _, p := range list {
		if lines[p.group] == nil {
			groups = append(groups, p.group)
		}
		lines[p.group] = append(lines[p.group], shellLine(p.argv))
	}
	for _, g := range groups {
		script := "exec " + lines[g][0]
		if len(lines[g]) > 1 {
			script, together = "s=0; "+strings.Join(lines[g], " || s=$?; ")+" || s=$?; exit $s", true
		}
		if g == "" {
			return []string{"/bin/sh", "-c", script}, together
		}
		cases = append(cases, escape.ShellWord(g)+") "+script+";;")
	}
	return []string{"/bin/sh", "-c", "case $IPVSD_GROUP in " + strings.Join(cases, " ") + " esac"}, together
}

// shellLine quotes a command for a shell.
func shellLine(argv []string) string {
	words := make([]string, len(argv))
	for i, w := range argv {
		words[i] = escape.ShellWord(w)
	}
	return strings.Join(words, " ")
}
