package cluster

// WouldServe says whether a director would serve the clients of a group that another director serves, as far as that can be known without a move.
type WouldServe struct {
	Group  string `json:"group"`           // name of the group
	Value  string `json:"value"`           // yes, no or unknown
	Reason string `json:"reason"`          // why
	Fault  bool   `json:"fault,omitempty"` // whether it can't even hold the addresses

	Failed bool `json:"last_failover_failed,omitempty"` // whether clients failed when the group last moved to it

	MissingMarks []MissingMark `json:"missing_marks,omitempty"` // firewall marks for which it has no rule

	Lacks []string `json:"-"` // names of the virtual services that another director would serve better, or that it can check only with the VIPs
}

// MissingMark is a firewall mark that only another director's firewall sets.
type MissingMark struct {
	Virtual  string `json:"virtual"`  // name of the virtual service
	Director string `json:"director"` // one that has a rule
}

// The values of WouldServe.Value.
const (
	Yes     = "yes"
	No      = "no"
	Unknown = "unknown"
)
