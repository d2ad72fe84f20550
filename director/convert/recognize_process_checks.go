package convert

import (
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
)

// SignalsProcess says why a tracked command can't send a signal to a process. It
// returns "" if the command sends none.
func SignalsProcess(argv []string, weight int64) string {
	return config.SignalsProcess(strings.Join(argv, "\x00"), weight)
}

var (
	// shellSuffix is what a shell's command line may have after the command, without another meaning.
	shellSuffix = Pattern(`(?:\s+[12]?>\s*/dev/null|\s+2>&1|\s*\|\|\s*exit [1-9]\d?|\s*&&\s*exit 0|\s*;)+\s*$`)

	// processQuery matches the commands that compare the whole name of a process, of which the kernel keeps 15 bytes.
	// pgrep and pkill take a pattern, so their name must not have a dot.
	processQuery = Pattern(`^(?:/usr/bin/env |/usr/bin/|/bin/)?` +
		`(?:killall(?: -q)? (?:-0|-s 0)(?: -q)? (\w[\w.+-]{0,14})|(?:pgrep -x|pkill -0 -x) (\w[\w-]{0,14}))$`)
)

// ProcessQuery returns the name of a process if a command does the same as a track with that name in process, such as
// haproxy for "killall -0 haproxy". Otherwise it returns "": pgrep also finds a part of a name, pidof also compares
// paths and arguments, and systemctl asks about a unit. unit is always false.
func ProcessQuery(argv []string) (name string, unit bool) {
	text := strings.Join(argv, " ")
	if line, ok := strings.CutPrefix(strings.Replace(text, "/bin/bash ", "/bin/sh ", 1), "/bin/sh -c "); ok && len(argv) == 3 {
		text = shellSuffix().ReplaceAllString(line, "")
	} else if len(strings.Fields(text)) != len(argv) { // an argument has a space
		return "", false
	}
	m := processQuery().FindStringSubmatch(text)
	if m == nil {
		return "", false
	}
	return m[1] + m[2], false
}
