package override

import (
	"fmt"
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
	Real     string        `json:"real"`               // an address, or address:port
	Virtual  string        `json:"virtual,omitempty"`  // "": all virtual services
	Deadline time.Duration `json:"deadline,omitempty"` // of a drain, from now; 0: none
	By       string        `json:"by,omitempty"`
	Reason   string        `json:"reason,omitempty"`
}

// The longest By and Reason. A record must fit into one message to the other directors.
const (
	MaxBy     = 64
	MaxReason = 200
)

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
	State    string     `json:"state"` // current state, as in status.Real
	Active   uint32     `json:"active_connections"`
	Inactive uint32     `json:"inactive_connections"`
	Deadline *time.Time `json:"deadline,omitempty"`
	Next     string     `json:"next"` // what happens next, as text
}

// PeerResult says whether another director has received the request.
type PeerResult struct {
	Name  string `json:"name"`
	Knows bool   `json:"knows"`
	Error string `json:"error,omitempty"`
}

// FindReals returns the configured real servers that an operator's request
// refers to, and the key of the override for them. An address without a port
// refers to all real servers with that address, including those added later.
func FindReals(cfg *config.Config, real, virtual string) (Key, []table.Pair, error) {
	var key Key
	if virtual != "" {
		v, err := config.FindVirtual(cfg, virtual)
		if err != nil {
			return key, nil, err
		}
		key.Service = v.Service.ServiceKey
	}
	var ok bool
	if key.Real, key.AllPorts, ok = config.ParseReal(real); !ok {
		return key, nil, fmt.Errorf("%q is neither an address nor address:port; the real servers are %s", real, config.RealList(cfg, key.Service))
	}
	var pairs []table.Pair
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			if p := (table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}); key.Covers(p) {
				pairs = append(pairs, p)
			}
		}
		if f := v.Fallback; f != nil && key.Covers(table.Pair{Service: v.Service.ServiceKey, Real: f.Addr}) && len(pairs) == 0 {
			return key, nil, fmt.Errorf("%s is the fallback of %s; only a real server can be taken out", real, v.Name)
		}
	}
	if len(pairs) == 0 {
		return key, nil, fmt.Errorf("no real server %q; there are %s", real, config.RealList(cfg, key.Service))
	}
	return key, pairs, nil
}

// ResultOf returns the state of one real server after a request.
func ResultOf(s *status.Status, p table.Pair) Result {
	out := Result{Real: p.Real.String()}
	for i := range s.Virtuals {
		v := &s.Virtuals[i]
		if v.Service != p.Service.String() {
			continue
		}
		out.Virtual, out.Next = v.Name, "removed"
		for _, r := range v.Reals {
			if r.Address != out.Real {
				continue
			}
			out.State, out.Active, out.Inactive = r.State, r.Active, r.Inactive
			if r.Hold != nil {
				out.Deadline = r.Hold.Deadline
			}
			out.Next = nextStep(&r)
		}
	}
	return out
}

func nextStep(r *status.Real) string {
	switch r.State {
	case status.StateDraining:
		text := fmt.Sprintf("weight 0, %s left; out when they have ended", table.Count(int(r.Active), "connection"))
		if r.Active == 0 {
			text = "weight 0, no connections left; out as soon as no traffic flows"
		}
		if r.Hold.Deadline != nil {
			text += ", at " + ClockText(*r.Hold.Deadline) + " at the latest"
		}
		return text
	case status.StateDrained, status.StateDisabled:
		return "out until it is enabled; " + r.Reason
	case status.StateMaintenance:
		return "still in maintenance: remove the file " + r.Hold.File
	case status.StateLeaving:
		return r.Reason
	case status.StateUp:
		text := fmt.Sprintf("in, with weight %d", r.Weight)
		if r.Weight == 0 && r.WeightReason != "" {
			text += " here; " + r.WeightReason
		}
		return text
	case status.StateUnchecked:
		return fmt.Sprintf("in, with weight %d; it isn't checked", r.Weight)
	case status.StateUnknown:
		return "in as soon as its check succeeds; it has no verdict yet"
	}
	return fmt.Sprintf("in as soon as its check succeeds; it is %s: %s", status.StateDown, r.Reason)
}

// NewOverride returns an override with its texts and deadline in the form in
// which they are stored.
func NewOverride(k Key, v Version, w Action, deadline time.Time, by, reason string) Override {
	m := Override{Key: k, Version: v, Wish: w, By: Clean(by, MaxBy), Reason: Clean(reason, MaxReason)}
	m.Version.Director = Clean(v.Director, maxName)
	if w == Drain {
		m.Deadline = truncateTime(deadline)
	}
	return m
}

// Clean replaces control characters, which a terminal or a log might interpret,
// with spaces and shortens s to at most limit bytes. Its result must never change: directors of
// all releases refuse an override whose texts it would alter.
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
