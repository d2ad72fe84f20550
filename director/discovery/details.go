package discovery

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// details is what an answer of a source has besides its real servers.
type details struct {
	problems []string         // the entries that can't be used, each with the reason
	notes    []string         // what is ignored or changed, and needs no repair
	odd      []netip.AddrPort // entries with a wrong label; one that is in use stays as it is
	complete bool             // the source vouches that all others are gone
	rotates  bool             // a list of the same length with other addresses may be another part of the same list
}

// lastDetails lets a source that embeds details implement [source].
func (d *details) lastDetails() details { return *d }

const skipped = "skipped: "

func (d *details) skip(format string, args ...any) {
	if len(d.problems) <= maxMessages {
		d.problems = appendMessage(d.problems, skipped+fmt.Sprintf(format, args...))
	}
}

func (d *details) note(format string, args ...any) {
	if len(d.notes) <= maxMessages {
		d.notes = appendMessage(d.notes, fmt.Sprintf(format, args...))
	}
}

// appendMessage never changes the array of messages, which a source and a published List may share.
func appendMessage(messages []string, text string) []string {
	switch text = escape.Excerpt(text); {
	case len(messages) > maxMessages || slices.Contains(messages, text):
		return messages
	case len(messages) == maxMessages:
		text = "more messages like these are not shown"
	}
	return append(slices.Clip(messages), text)
}

var familyName = map[table.Family]string{table.IPv4: "IPv4", table.IPv6: "IPv6"}

// reportFamily says which real servers Merge leaves out, because the virtual service has another family.
// Beside usable ones they are normal: machines may have an address of each.
func (d *details) reportFamily(servers []Server, family table.Family) {
	isOther := func(s Server) bool { return table.FamilyOf(s.Addr.Addr()) != family }
	i := slices.IndexFunc(servers, isOther)
	if family == 0 || i < 0 {
		return
	}
	report := d.skip
	if slices.ContainsFunc(servers, func(s Server) bool { return !isOther(s) }) {
		report = d.note
	}
	other := servers[i].Addr.Addr()
	report("%s addresses such as %s are not used, because the virtual service is %s", familyName[table.FamilyOf(other)], other, familyName[family])
}
