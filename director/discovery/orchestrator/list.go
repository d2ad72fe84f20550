package orchestrator

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// maxMessages limits the skipped entries that are named, and the warnings.
const maxMessages = 20

// list is the result of asking an orchestrator once.
type list struct {
	servers  []server
	skipped  []string // entries that should be real servers but can't, each with the reason
	warnings []string
	doubtful bool // something is left out that may still serve, so the director must not trust a sudden loss
}

type server struct {
	addr   netip.AddrPort
	weight uint16
	local  string // the label ipvsd_local; "": none
}

func appendMessage(messages []string, text string) []string {
	switch text = escape.Excerpt(text); {
	case len(messages) > maxMessages || slices.Contains(messages, text):
		return messages
	case len(messages) == maxMessages:
		return append(messages, "more messages like these are not shown")
	}
	return append(messages, text)
}

func (l *list) skip(entry, format string, args ...any) {
	l.skipped = appendMessage(l.skipped, entry+" is skipped: "+fmt.Sprintf(format, args...))
}

func (l *list) warn(format string, args ...any) {
	l.warnings = appendMessage(l.warnings, fmt.Sprintf(format, args...))
}

// add adds s at an address and port from an answer, or skips the entry.
func (l *list) add(entry, address string, port int, s server) {
	a, err := netip.ParseAddr(address)
	switch {
	case err != nil || a.Unmap().IsUnspecified() || a.Zone() != "":
		l.skip(entry, "%.64q is not the IP address of a machine", address)
		l.doubtful = true
	case port < 1 || port > 65535:
		l.skip(entry, "it has no port")
		l.doubtful = true
	case len(l.servers) <= maxValues: // one more makes encode fail
		s.addr = netip.AddrPortFrom(a.Unmap(), uint16(port))
		l.servers = append(l.servers, s)
	}
}

// weight returns the value of the label ipvsd.weight, or skips the entry.
func (l *list) weight(entry string, labels map[string]string) (weight uint16, ok bool) {
	text := cmp.Or(strings.TrimSpace(labels["ipvsd.weight"]), "1")
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		l.skip(entry, "its label ipvsd.weight is %.32q; write a number from 0 to 65535", text)
		l.doubtful = true
	}
	return uint16(n), err == nil
}

// encode returns the list with the labels that docs/discovery.md describes. Labels about the whole list
// get an element without targets if there is no other.
func (l *list) encode() ([]byte, error) {
	if len(l.servers) > maxValues {
		return nil, fmt.Errorf("the answer has more than %d real servers", maxValues)
	}
	type group struct {
		Targets []string          `json:"targets"`
		Labels  map[string]string `json:"labels"`
	}
	slices.SortFunc(l.servers, func(a, b server) int { return cmp.Or(a.addr.Compare(b.addr), cmp.Compare(a.weight, b.weight)) })
	var groups []group
	for _, s := range slices.Compact(l.servers) {
		g := group{[]string{s.addr.String()}, map[string]string{"weight": strconv.Itoa(int(s.weight))}}
		if s.local != "" {
			g.Labels["ipvsd_local"] = s.local
		}
		groups = append(groups, g)
	}
	if groups == nil {
		groups = []group{{[]string{}, map[string]string{}}}
	}
	groups[0].Labels["ipvsd_complete"] = strconv.FormatBool(!l.doubtful)
	if n := len(l.skipped); n > 0 {
		groups[0].Labels["ipvsd_problem"] = l.skipped[0]
		if n > 1 {
			groups[0].Labels["ipvsd_problem"] += "; the log of `ipvsd discover` has more problems"
		}
	}
	data, err := json.MarshalIndent(groups, "", "  ")
	return append(data, '\n'), err
}

// withProtocol returns the ports with the protocol of the settings. Without that setting they are those
// with TCP, or all if none has it.
func withProtocol[Port any](ports []Port, setting string, protocol func(Port) string) []Port {
	wanted := slices.DeleteFunc(slices.Clone(ports), func(p Port) bool {
		return !strings.EqualFold(cmp.Or(protocol(p), "tcp"), cmp.Or(setting, "tcp"))
	})
	if len(wanted) == 0 && setting == "" {
		return ports
	}
	return wanted
}
