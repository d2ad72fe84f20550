package status

import "time"

// Shadow says how the table of a director with --shadow differs from the kernel's.
type Shadow struct {
	Since     time.Time    `json:"since,omitzero"`  // when the comparison began; absent: it waits for the first verdicts
	Error     string       `json:"error,omitempty"` // why the kernel's table can't be read
	Differing int          `json:"differing"`       // number of differences that last until now
	Open      []Difference `json:"open"`            // the 100 oldest of them
	Recent    []Difference `json:"recent"`          // the last 100 differences that have ended, the oldest first

	Totals    map[string]DifferenceTotal `json:"totals"`                // all differences that have ended, by kind
	NotInFile []string                   `json:"not_in_file,omitempty"` // virtual services that only the kernel has; they are not compared
}

// The kinds of a Difference.
const (
	OutSooner       = "out_sooner" // ipvsd took the real server out, and the other program followed
	OutLater        = "out_later"  // the other program took it out, and ipvsd followed
	InSooner        = "in_sooner"  // ipvsd put it in, and the other program followed
	InLater         = "in_later"   // the other program put it in, and ipvsd followed
	DiffersOut      = "out"        // only ipvsd has it out
	DiffersIn       = "in"         // only ipvsd has it in service
	DiffersWeight   = "weight"     // both have it in service, with different weights
	DiffersSettings = "settings"   // all else, such as the scheduler, a missing virtual service, or weight 0 instead of a removal
)

// Difference is a time in which a real server or a virtual service differs between the two tables.
type Difference struct {
	Kind    string    `json:"kind"`           // out_sooner, out_later, in_sooner, in_later, out, in, weight, settings; see shadow.md
	Virtual string    `json:"virtual"`        // name of the virtual service
	Real    string    `json:"real,omitempty"` // address of the real server; absent: the virtual service itself differs
	Ipvsd   string    `json:"ipvsd"`          // what ipvsd's table has
	Kernel  string    `json:"kernel"`         // what the kernel's table has
	Why     string    `json:"why"`            // ipvsd's reason
	Since   time.Time `json:"since"`          // when it began
	Seconds float64   `json:"seconds"`        // how long it lasted, or has lasted so far
}

// DifferenceTotal is the sum of the differences of one kind.
type DifferenceTotal struct {
	Count   uint64  `json:"count"`   // their number
	Seconds float64 `json:"seconds"` // the sum of their durations
	Longest float64 `json:"longest"` // seconds of the longest one
}
