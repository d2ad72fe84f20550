package stopscript

import (
	"path"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

var (
	daemonName = convert.Pattern(`^(/\S*/)?\^?keepalived?(@\S*|\.service|\$|\.?\*)?$`)
	stopVerb   = convert.Pattern(`^(-*stop|kill|down|(try-|cond|force-|reload-or-)?restart)$`)
	daemonPID  = convert.Pattern(`keepalived\.pid|vrrp\.pid|\b(pidof|[pe]?grep|ps|awk|systemctl)\b[^|]*[ '"=/^](\[k\]|k)eepalived?([^\w/.-]|\.service|/[ {]|$)`)
	excluded   = convert.Pattern(`grep +-\w*v\w* +\S+`)

	// These signals test for a process, reload it, or make it write its state.
	harmlessSignal = convert.Pattern(`(?i) (-|-s ?|-n |--signal[ =])(0|1|10|12|(SIG)?(HUP|USR1|USR2|CONT)) |--signum`)

	stopFunction  = convert.Pattern(`^\w+_(stop|kill|restart)$|^(stop|kill|restart)[_A-Z]\w+$`) // such as stop_service
	inlineOption  = convert.Pattern(`^-[a-z]*c$`)
	otherLanguage = convert.Pattern(`(^|[/ ])(python|perl|ruby|php)[\d.]*($|\s)`)
)

// stopsKeepalived reports whether a command stops, kills or restarts keepalived. input has the commands that write to it.
func stopsKeepalived(words []string, input string) bool {
	if len(words) == 0 {
		return false
	}
	line := strings.Join(words, " ") + " "
	if !mayConcernKeepalived(input+line) || harmlessSignal().MatchString(line) {
		return false
	}
	name, args := path.Base(words[0]), words[1:]
	named := slices.ContainsFunc(args, daemonName().MatchString)
	byPID := daemonPID().MatchString(excluded().ReplaceAllString(input+"|"+line, ""))
	stops := slices.ContainsFunc(args, stopVerb().MatchString)
	switch name {
	case "keepalived": // the init script
		return stops
	case "systemctl":
		disables := slices.Contains(args, "--now") && !slices.Contains(args, "enable")
		return named && (stops || disables)
	case "service", "invoke-rc.d", "rc-service", "initctl", "supervisorctl", "monit", "sv", "docker", "podman", "start-stop-daemon":
		return stops && (named || byPID)
	case "kill":
		return byPID
	case "killall", "pkill":
		return named || byPID
	}
	return named && stopFunction().MatchString(name)
}

// mayConcernKeepalived is true of each text that daemonName or daemonPID match, and much faster.
func mayConcernKeepalived(text string) bool {
	return strings.Contains(text, "eepalive") || strings.Contains(text, "vrrp.pid")
}

// unwrap removes the assignments and programs such as sudo before a command.
func unwrap(words []string) []string {
	for len(words) > 0 {
		switch name := path.Base(words[0]); {
		case assignment().MatchString(words[0]):
			words = words[1:]
		case isOneOf(name, "sudo doas env exec eval command nohup setsid nice time timeout xargs busybox systemd-run"):
			words = skipOptions(words[1:], "-u", "-g", "-I")
		default:
			return words
		}
	}
	return nil
}

// skipOptions removes the leading options, the values of the named ones, and numbers such as a timeout.
func skipOptions(words []string, withValue ...string) []string {
	for len(words) > 0 && optionOrNumber().MatchString(words[0]) {
		if slices.Contains(withValue, words[0]) && len(words) > 1 {
			words = words[1:]
		}
		words = words[1:]
	}
	return words
}

var optionOrNumber = convert.Pattern(`^-|^\d+[sm]?$`)

func isShell(name string) bool { return isOneOf(name, "sh bash dash ash ksh zsh su . source") }

func isShellWord(name string) bool {
	return isOneOf(name, ": cd exit read set")
}

func isOtherLanguage(interpreter string) bool { return otherLanguage().MatchString(interpreter) }

func isOneOf(word, list string) bool { return slices.Contains(strings.Fields(list), word) }
