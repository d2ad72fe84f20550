package event

import (
	"log/slog"
	"strings"
	"time"
	"unsafe"

	"github.com/ipvsd/ipvsd/director/table"
)

// Kind is the subject of an Event.
type Kind string

// The kinds of events.
const (
	Verdict  Kind = "verdict"  // the health check verdict of a real server changed
	Weight   Kind = "weight"   // a weight changed without a new verdict: slow start, agent, tiers, damping
	Virtual  Kind = "virtual"  // a virtual service is served again, is served by its fallback, or has no server
	Operator Kind = "operator" // drain, disable, enable, maintenance files, failover
	Reload   Kind = "reload"   // the configuration file was reloaded
	Role     Kind = "role"     // this director's role in a group changed, or another director now holds the group
	Failover Kind = "failover" // this director took over a group's addresses; contains the phases
	Member   Kind = "member"   // another director joined, left, or has a different configuration
	Address  Kind = "address"  // a virtual IP address was added, removed or repaired
	Sync     Kind = "sync"     // the kernel's connection synchronization
	Drift    Kind = "drift"    // another program changed the kernel's table
	Kernel   Kind = "kernel"   // the kernel rejected a change, or accepts changes again
	Daemon   Kind = "daemon"   // start, programmed, ready, stop

	Discovery Kind = "discovery" // a source of real servers added or removed one, fails, or works again
	Clients   Kind = "clients"   // the clients of a virtual service fail although it has real servers, or no longer do
)

// Kinds lists all kinds in the order of their declaration.
var Kinds = []Kind{Verdict, Weight, Virtual, Operator, Reload, Role, Failover, Member, Address, Sync, Drift, Kernel, Daemon, Discovery, Clients}

// Values of After in an Event of kind Daemon or Reload.
const (
	Started     = "started"
	Programmed  = "programmed" // the kernel's table was programmed for the first time, perhaps not all of it
	Ready       = "ready"      // the whole table is programmed, and every real server has its first verdict
	Stopped     = "stopped"
	Lost        = "lost"      // the previous run did not record its stop, or events were dropped
	WriteFailed = "unwritten" // the journal can't be written to disk

	Loaded  = "loaded"  // the new configuration is active
	Refused = "refused" // the new configuration was rejected; the old one stays active
)

// Event is one event with its cause and the resulting changes in the kernel.
type Event struct {
	Seq     uint64        `json:"seq"`               // number of the event; increases by one with each event, also across restarts
	Time    time.Time     `json:"time"`              // when the event happened; for a verdict, when the check ended
	Kind    Kind          `json:"kind"`              // subject of the event: verdict, weight, virtual, operator, reload, role, failover, member, address, sync, drift, kernel, daemon, discovery, clients
	Virtual string        `json:"virtual,omitempty"` // name of the virtual service in the configuration file
	Real    string        `json:"real,omitempty"`    // address and port of the real server, such as 192.168.0.101:80
	Group   string        `json:"group,omitempty"`   // name of the group of addresses
	Before  string        `json:"before,omitempty"`  // state, role or holder before the event
	After   string        `json:"after,omitempty"`   // state, role or holder after the event
	Weight  *Change       `json:"weight,omitempty"`  // weight of the real server in the kernel before and after the event; absent if it did not change
	Cause   string        `json:"cause,omitempty"`   // cause of the event, such as the error of a health check
	Checks  int           `json:"checks,omitempty"`  // for a verdict: number of consecutive checks with this result
	Text    string        `json:"text"`              // the whole event in one sentence, without the time
	Details []string      `json:"details,omitempty"` // for a reload: the changes, or each error with file and line
	Steps   []string      `json:"steps,omitempty"`   // changes made in the kernel, in the syntax of ipvsadm
	More    int           `json:"more,omitempty"`    // number of steps and details that were omitted because there were too many
	Took    time.Duration `json:"took,omitempty"`    // nanoseconds from time to the last step
	Phases  *Phases       `json:"phases,omitempty"`  // phases of a failover to this director

	RealName string `json:"real_name,omitempty"` // name of the real server, if the configuration gave it one

	// The journal doesn't store the rest. It is for the log, and to find the
	// steps that belong to the event.
	Message    string     `json:"-"` // constant text for the log; "": the event isn't logged
	Level      slog.Level `json:"-"`
	Attrs      []any      `json:"-"` // more attributes for the log
	Pair       table.Pair `json:"-"` // the real server or virtual service that the event is about
	WholeRound bool       `json:"-"` // the event also gets the steps that no other event explains
}

// Change is a weight before and after an event.
type Change struct {
	Before int64 `json:"before"` // weight before the event; -1 if the real server wasn't in the kernel's table
	After  int64 `json:"after"`  // weight after the event; -1 if the real server is no longer in the kernel's table
}

// Phases are the times of the phases of a failover, in seconds since the
// last message from the previous holder, or since the decision if no director
// failed.
type Phases struct {
	From      string    `json:"from,omitempty"`      // director that held the addresses before; empty if none is known
	LastHeard time.Time `json:"last_heard,omitzero"` // time of the last message from that director; absent if no director failed
	Suspected float64   `json:"suspected"`           // seconds until the failure was suspected; 0 if no director failed or the suspicion is older
	Decided   float64   `json:"decided"`             // seconds until this director decided to take over the addresses
	AddressUp float64   `json:"address_up"`          // seconds until the last address was on its interface
	Announced float64   `json:"announced"`           // seconds until the first gratuitous ARP or neighbor advertisement was sent
}

// Limits of one event, so that its line has a bounded size.
const (
	MaxLines = 50   // steps, and also details
	maxText  = 1000 // bytes of each text
)

// truncate shortens an event to these limits and drops what is only for the log.
func (e Event) truncate() Event {
	e.Message, e.Level, e.Attrs, e.Pair, e.WholeRound = "", 0, nil, table.Pair{}, false
	for _, s := range []*string{&e.Virtual, &e.Real, &e.RealName, &e.Group, &e.Before, &e.After, &e.Cause, &e.Text} {
		*s = cut(*s)
	}
	e.Details, e.Steps = e.lines(e.Details), e.lines(e.Steps)
	return e
}

func (e *Event) lines(list []string) []string {
	if len(list) > MaxLines {
		e.More += len(list) - MaxLines
		list = list[:MaxLines]
	}
	for i, s := range list {
		if len(s) > maxText {
			list = append([]string(nil), list...)
			list[i] = cut(s)
		}
	}
	return list
}

// size returns the approximate size of the event in memory, in bytes.
func (e *Event) size() int {
	n := int(unsafe.Sizeof(*e))
	for _, s := range []string{e.Virtual, e.Real, e.RealName, e.Group, e.Before, e.After, e.Cause, e.Text} {
		n += len(s)
	}
	for _, list := range [][]string{e.Details, e.Steps} {
		for _, s := range list {
			n += len(s) + int(unsafe.Sizeof(s))
		}
	}
	return n
}

// cut shortens a text to maxText without splitting a character.
func cut(s string) string {
	if len(s) <= maxText {
		return s
	}
	return strings.ToValidUTF8(s[:maxText], "") + " …"
}
