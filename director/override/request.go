package override

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Request is a request of `ipvsd drain`, `disable` or `enable`.
type Request struct {
	Wish     Action        `json:"wish"`
	Real     string        `json:"real"`               // a name or an address, with or without a port
	Virtual  string        `json:"virtual,omitempty"`  // "": all virtual services
	Deadline time.Duration `json:"deadline,omitempty"` // of a drain, from now; 0: none
	By       string        `json:"by,omitempty"`
	Reason   string        `json:"reason,omitempty"`
	All      bool          `json:"all,omitempty"` // an enable ends the holds of all users

	MoveSessions bool `json:"move_sessions,omitempty"` // a drain moves sticky sessions at once
	Joins        bool `json:"joins,omitempty"`         // Deadline is what is left of a running drain's deadline
}

func (r Request) override(key Key, version Version, now time.Time) Override {
	var deadline time.Time
	if r.Deadline > 0 {
		deadline = now.Add(r.Deadline)
	}
	m := NewOverride(key, version, r.Wish, deadline, r.By, r.Reason)
	m.MoveSessions = r.MoveSessions && r.Wish == Drain
	return m
}

// PartFor returns the part of the status that requests are about.
func PartFor(requests []Request) (part status.Part) {
	for _, r := range requests {
		part.Reals = append(part.Reals, r.Real)
		if r.Virtual != "" {
			part.Virtuals = append(part.Virtuals, r.Virtual)
		}
	}
	return part
}

// Batch has several requests for the same action. Either all are carried out, or none.
type Batch struct {
	Requests []Request `json:"requests"`
	Running  []Request `json:"running,omitempty"` // drains that stay as they are; Keep applies to their virtual services, too

	// Keep refuses the batch if one of its virtual services would have fewer real servers that serve.
	// Without it, only a drain is refused, if it takes the last one while another one fails its check,
	// or is held only by other users.
	Keep *uint16 `json:"keep,omitempty"`
}

// Keeps reports whether the batch demands that real servers stay in service.
func (b Batch) Keeps() bool { return b.Keep != nil && *b.Keep > 0 }

// Users returns those who make the requests, each once.
func (b Batch) Users() (users []string) {
	for _, r := range b.Requests {
		if !slices.Contains(users, r.By) {
			users = append(users, r.By)
		}
	}
	return users
}

// Serving says whether the real servers of a Batch get clients.
type Serving struct {
	Error string   `json:"error,omitempty"` // why it is of no use to wait
	Done  bool     `json:"done"`            // they have weight in the kernels of the directors that hold the addresses
	Lines []string `json:"lines"`           // the state of each, as text
}

// The longest By and Reason. A record must fit into one message to the other directors.
const (
	MaxBy     = 64
	MaxReason = 200
)

// ReasonWarnings returns a warning if one of the reasons is too long to be stored whole. That refuses no command,
// because it may be urgent.
func ReasonWarnings(reasons ...string) []string {
	for _, reason := range reasons {
		if len(storedReason(reason, len(reason))) > MaxReason {
			return []string{fmt.Sprintf("the reason is too long, so only its first %d bytes are kept", MaxReason)}
		}
	}
	return nil
}

// Response is the result of a Request or a RealRequest.
type Response struct {
	Error     string       `json:"error,omitempty"` // why nothing was done
	Reals     []Result     `json:"reals"`
	Steps     []string     `json:"steps"` // changes to the kernel's table, as ipvsadm arguments
	Directors []PeerResult `json:"directors"`
	Notes     []string     `json:"notes"`
	Warnings  []string     `json:"warnings"`
}

// DirectorRequest is a request of `ipvsd withdraw` or `announce`.
type DirectorRequest struct {
	Wish     Action `json:"wish"`
	Director string `json:"director,omitempty"` // "": the director that receives the request
	Last     bool   `json:"last,omitempty"`     // withdraw even the last director that has the addresses
	Group    string `json:"group,omitempty"`    // "": those with holders = "all", or all groups if there is no such one
	Force    bool   `json:"force,omitempty"`    // move the addresses as `ipvsd failover --force` does
	By       string `json:"by,omitempty"`
	Reason   string `json:"reason,omitempty"`
}

// DirectorResponse is the result of a DirectorRequest.
type DirectorResponse struct {
	Error     string       `json:"error,omitempty"` // why nothing was done
	Director  string       `json:"director"`
	Done      bool         `json:"done"` // the director has removed or added the addresses of all groups
	Groups    []Holding    `json:"groups"`
	Directors []PeerResult `json:"directors"`
	Warnings  []string     `json:"warnings"`
	Clients   string       `json:"clients,omitempty"` // what was seen of the clients after the addresses had moved
}

// Holding says which directors have the addresses of a group after a
// DirectorRequest.
type Holding struct {
	Group     string   `json:"group"`
	Addresses []string `json:"addresses"`
	Holders   []string `json:"holders"`
}

// Result is the state of one real server after a request.
type Result struct {
	Virtual  string     `json:"virtual"`
	Real     string     `json:"real"`
	RealName string     `json:"real_name,omitempty"`
	State    string     `json:"state"` // current state, as in status.Real
	Active   uint32     `json:"active_connections"`
	Inactive uint32     `json:"inactive_connections"`
	Deadline *time.Time `json:"deadline,omitempty"`
	Next     string     `json:"next"` // what happens next, as text

	Ports []string `json:"ports,omitempty"` // as in status.Virtual
}

// Label returns the words for the real server and its virtual service.
func (r Result) Label() string {
	return config.RealLabel(r.RealName, r.Real) + " of " + config.VirtualLabel(r.Virtual, r.Ports)
}

// PeerResult says whether another director has received the request.
type PeerResult struct {
	Name  string `json:"name"`
	Knows bool   `json:"knows"`
	Error string `json:"error,omitempty"`
}

// Results returns the state of each real server after a request.
func Results(s *status.Status, pairs []table.Pair) (results []Result) {
	type place struct{ service, real string }
	virtuals, reals := map[string]*status.Virtual{}, map[place]*status.Real{}
	for i := range s.Virtuals {
		v := &s.Virtuals[i]
		virtuals[v.Service] = v
		for j := range v.Reals {
			reals[place{v.Service, v.Reals[j].Address}] = &v.Reals[j]
		}
	}
	for _, p := range pairs {
		at := place{p.Service.String(), p.Real.String()}
		v := cmp.Or(virtuals[at.service], &status.Virtual{})
		out := Result{Virtual: v.Name, Ports: v.Ports, Real: at.real, Next: "removed"}
		if r := reals[at]; r != nil {
			out.RealName, out.State = r.Name, r.State
			out.Active, out.Inactive = r.Active, r.Inactive
			if r.Hold != nil {
				out.Deadline = r.Hold.Deadline
			}
			out.Next = nextStep(r, v)
		}
		results = append(results, out)
	}
	return results
}

// restOfDrain says what a drain waits for. The kernel counts UDP flows as inactive, however busy they are.
func restOfDrain(r *status.Real, v *status.Virtual) string {
	tcp, udp := v.HasProtocol(table.TCP), v.HasProtocol(table.UDP)
	switch {
	case r.SessionsUntil != nil:
		return SessionsText(int(r.Sessions), *r.SessionsUntil) + "; the drain ends after them and their connections"
	case r.Inactive > 0 && udp && tcp:
		return table.Count(int(r.Active), "connection") + " and " + status.FlowsText(int(r.Inactive), true) +
			" left; the drain ends when each has ended, and its timeout has passed"
	case r.Active > 0:
		return table.Count(int(r.Active), "connection") + " left; the drain ends when they have closed"
	case r.Inactive == 0 || tcp:
		return "no connections left; the drain ends as soon as no traffic flows"
	case udp:
		return status.FlowsText(int(r.Inactive), false) + " left; the drain ends when each has been idle for the UDP timeout"
	}
	return table.Count(int(r.Inactive), "inactive connection") + " left; the drain ends as soon as no traffic flows"
}

func nextStep(r *status.Real, v *status.Virtual) string {
	switch r.State {
	case status.StateDraining:
		text := "weight 0, " + restOfDrain(r, v)
		if r.Hold.Deadline != nil {
			text += ", at " + ClockText(*r.Hold.Deadline) + " at the latest"
		}
		return text
	case status.StateDrained, status.StateDisabled:
		return "out of service until it is enabled; " + r.Reason
	case status.StateMaintenance:
		return "still in maintenance: remove the file " + r.Hold.File
	case status.StateLeaving:
		return r.Reason
	case status.StateUp:
		if r.Returning {
			return awaitedCheck(r)
		}
		text := fmt.Sprintf("in service, with weight %d", r.Weight)
		if r.Weight == 0 && r.WeightReason != "" {
			text += " here; " + r.WeightReason
		}
		return text
	case status.StateUnchecked:
		return fmt.Sprintf("in service, with weight %d; it isn't checked", r.Weight)
	case status.StateUnknown:
		return "in service as soon as its check succeeds; it has no check result yet"
	}
	return fmt.Sprintf("in service as soon as its check succeeds; it is %s: %s", status.StateDown, r.Reason)
}

// awaitedCheck describes a real server that is up by a check from before its return.
func awaitedCheck(r *status.Real) string {
	text := "in service as soon as a new check succeeds"
	if r.Weight > 0 {
		text = fmt.Sprintf("in service, with weight %d, although no new check has succeeded yet", r.Weight)
	}
	if last := r.Check.Last; last != nil && !last.OK {
		text += "; the last one failed: " + r.Reason
	}
	return text
}

// NewOverride returns an override with its texts and deadline in the form in
// which they are stored.
func NewOverride(k Key, v Version, w Action, deadline time.Time, by, reason string) Override {
	m := Override{Key: k, Version: v, Wish: w, By: Clean(by, MaxBy), Reason: storedReason(reason, MaxReason)}
	m.Version.Director = Clean(v.Director, maxName)
	if w == Drain {
		m.Deadline = truncateTime(deadline)
	}
	return m
}

// Clean replaces control characters, which a terminal or a log might interpret,
// with spaces and shortens s to at most limit bytes. Its result must never change: directors
// refuse an override whose names it would alter, and release 0.14 does so for the reason, too.
func Clean(s string, limit int) string {
	s = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) && r != utf8.RuneError {
			return r
		}
		return ' '
	}, s)
	s = strings.TrimSpace(s)
	return strings.TrimSpace(strings.ToValidUTF8(s[:min(len(s), limit)], "")) // without the start of a character
}
