package ipvsadm

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// rule is one line: the arguments of one call of ipvsadm.
type rule struct {
	convert.Position
	emit.Comments
	command string
	options map[string]string // by their long names
	rest    []string          // the words after --set
}

func (r rule) has(option string) bool {
	_, ok := r.options[option]
	return ok
}

// longNames has the options that have a short name, too.
var longNames = map[string]string{
	"-A": "add-service", "-E": "edit-service", "-D": "delete-service", "-C": "clear",
	"-a": "add-server", "-e": "edit-server", "-d": "delete-server",
	"-t": "tcp-service", "-u": "udp-service", "-f": "fwmark-service", "-6": "ipv6",
	"-s": "scheduler", "-p": "persistent", "-M": "netmask", "-o": "ops", "-b": "sched-flags",
	"-r": "real-server", "-g": "gatewaying", "-i": "ipip", "-m": "masquerading", "-w": "weight", "-x": "u-threshold", "-y": "l-threshold",
}

var (
	commands  = strings.Fields("add-service edit-service delete-service clear add-server edit-server delete-server")
	withValue = strings.Fields("tcp-service udp-service sctp-service fwmark-service scheduler netmask sched-flags pe " +
		"real-server weight u-threshold l-threshold tun-type tun-port")
	switches = strings.Fields("ipv6 ops tun-nocsum tun-csum tun-remcsum")
	methods  = map[string]string{"gatewaying": "dr", "ipip": "tun", "masquerading": "nat"}
)

// readRule parses a line. It may begin with the name of the program, as in a script.
func readRule(line string) (rule, error) {
	r, words := rule{options: map[string]string{}}, strings.Fields(line)
	if path.Base(words[0]) == "ipvsadm" {
		words = words[1:]
	}
	for len(words) > 0 {
		word := words[0]
		name, value := splitOption(word)
		words = words[1:]
		takes := slices.Contains(withValue, name) || name == "persistent"
		if takes && value == "" && len(words) > 0 && !strings.HasPrefix(words[0], "-") {
			value, words = words[0], words[1:]
		}
		switch {
		case name == "set" || name == "start-daemon" || name == "stop-daemon":
			r.command, r.rest = name, words
			return r, nil
		case takes && value == "" && name != "persistent":
			return r, fmt.Errorf("the value of %s is missing", word)
		case takes || value == "" && slices.Contains(switches, name):
			r.options[name] = strings.Trim(value, `"'`)
		case value == "" && methods[name] != "":
			r.options["method"] = methods[name]
		case value == "" && r.command == "" && slices.Contains(commands, name):
			r.command = name
		default:
			return r, fmt.Errorf("%q is not known in a rule of ipvsadm", word)
		}
	}
	if r.command == "" {
		return r, errors.New("a command such as -A or -a is missing")
	}
	return r, nil
}

// splitOption returns the long name of an option, or "", and the value that the same word has.
func splitOption(word string) (name, value string) {
	if long, ok := strings.CutPrefix(word, "--"); ok {
		name, value, _ = strings.Cut(long, "=")
		return name, value
	}
	short := min(2, len(word))
	return longNames[word[:short]], word[short:]
}
