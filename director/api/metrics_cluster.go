package api

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
)

var phaseNames = []string{"suspected", "decided", "address_up", "announced"}

// cluster writes the metrics of the cluster. A single director has none.
func (e *exposition) cluster(c *cluster.Status) {
	if c == nil {
		return
	}
	members, skew, tables, reals := make(map[string]uint64), false, false, false
	for i := range c.Members {
		members[c.Members[i].State]++
		skew = skew || c.Members[i].Skew
		tables = tables || c.Members[i].OtherHashTables
		reals = reals || c.Members[i].OtherRealServers
	}
	e.byLabel("ipvsd_cluster_members", gauge,
		"Directors of the cluster as this one sees them, itself included, by state: alive, silent (no recent advert), "+
			"suspect, dead (unreachable), left (shut down), absent (configured, never seen).", "state", members,
		"absent", "alive", "dead", "left", "silent", "suspect")
	e.byLabel("ipvsd_cluster_transitions_total", counter,
		"State changes of this director, counted for each group of VIPs, by new state.", "to", c.Transitions,
		"active", "candidate", "fault", "init", "releasing", "standby", "suspect", "voting")

	const active = "ipvsd_cluster_group_active"
	e.family(active, gauge,
		"1 if this director is active for the group, 0 if not. The sum over all directors should be 1, except for groups with "+
			"holders = \"all\", which have the label holders=\"all\".")
	for i := range c.Groups {
		labels := []string{formatLabel("group", c.Groups[i].Name)}
		if c.Groups[i].Shared() {
			labels = append(labels, formatLabel("holders", "all"))
		}
		e.sample(active, boolValue(c.Groups[i].Active()), labels...)
	}
	e.single("ipvsd_cluster_config_skew", gauge,
		"1 if another director's configuration differs from this one's in what must be the same on all: virtual services, "+
			"real servers, checks, groups of VIPs.", boolValue(skew))
	e.single("ipvsd_cluster_hash_table_skew", gauge,
		"1 if another director's kernel may send a connection to a different real server than this one's, in "+
			"groups with holders = \"all\".", boolValue(tables))
	e.single("ipvsd_cluster_discovery_skew", gauge,
		"1 if another director has had a different list of discovered real servers than this one for some minutes.", boolValue(reals))
	e.single("ipvsd_cluster_problems", gauge,
		"Problems in the cluster that an operator should fix, as this director sees them; ipvsd status "+
			"lists them with their fixes.", uint64(len(c.Problems)))
	e.wouldServe(c.Members)
	e.sync(&c.Sync)
}

func (e *exposition) wouldServe(members []cluster.Member) {
	const name = "ipvsd_cluster_would_serve"
	e.family(name, gauge, "1 if a director is ready to serve the clients of a group, 0 if it is not, -1 if unknown. "+
		"Each director reports it for all directors that are alive.")
	values := map[string]float64{cluster.Yes: 1, cluster.No: 0, cluster.Unknown: -1}
	for i := range members {
		for _, w := range members[i].WouldServe {
			e.ratio(name, values[w.Value], formatLabel("director", members[i].Name), formatLabel("group", w.Group))
		}
	}
}

func (e *exposition) sync(s *cluster.Sync) {
	if !s.Enabled {
		return
	}
	e.single("ipvsd_cluster_sync_running", gauge,
		"1 while the kernel's connection sync runs as configured in [cluster.sync]. No value if it is off.", boolValue(s.Running))
	if s.Known != nil {
		const known = "ipvsd_cluster_sync_known_ratio"
		e.family(known, gauge,
			"1 if this standby has all connections of the active directors, otherwise 0. No value on a director that is active "+
				"for all groups, or if the active director syncs only by multicast.")
		e.ratio(known, s.Known.Share)
	}
}

// failovers is the histogram of failovers to this director. Each failover is
// counted once, even if several Status values contain it.
type failovers struct {
	phases *prometheus.HistogramVec

	mu   sync.Mutex
	last map[string]time.Time // time of the last counted failover, by group
}

func newFailovers() failovers {
	return failovers{
		phases: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "ipvsd_failover_duration_seconds",
			Help:    "Time that failovers to this director took until each phase: suspected, decided, address_up, announced; measured from the last advert of the failed director or, for planned failovers, from the decision (then without the first two phases).",
			Buckets: []float64{.01, .05, .1, .2, .3, .4, .5, .6, .8, 1, 1.5, 2, 3, 5, 10, 30},
		}, []string{"phase"}),
		last: make(map[string]time.Time),
	}
}

// ObserveFailover counts a group's failover, unless this one or a later one was
// already counted. It may be called from any goroutine.
func (m *Metrics) ObserveFailover(group string, f cluster.Failover) {
	m.failovers.mu.Lock()
	defer m.failovers.mu.Unlock()
	if last, known := m.failovers.last[group]; known && !f.At.After(last) {
		return
	}
	m.failovers.last[group] = f.At
	observe := func(phase string, seconds float64) {
		if seconds > 0 { // 0: the failover did not reach this phase
			m.failovers.phases.WithLabelValues(phase).Observe(seconds)
		}
	}
	if f.Suspected > 0 {
		observe("suspected", f.Suspected)
		observe("decided", f.Decided)
	}
	observe("address_up", f.AddressUp)
	observe("announced", f.Announced)
}

// countFailovers counts the failovers in a Status.
func (m *Metrics) countFailovers(st *status.Status) {
	if st.Cluster == nil {
		return
	}
	for _, phase := range phaseNames {
		m.failovers.phases.WithLabelValues(phase)
	}
	for i := range st.Cluster.Groups {
		if g := &st.Cluster.Groups[i]; g.Last != nil {
			m.ObserveFailover(g.Name, *g.Last)
		}
	}
}

// nonNilCluster returns a copy in which lists and maps are never nil.
func nonNilCluster(c *cluster.Status) *cluster.Status {
	if c == nil {
		return nil
	}
	out := *c
	out.Members, out.Groups = nonNil(slices.Clone(c.Members)), nonNil(slices.Clone(c.Groups))
	for i := range out.Members {
		out.Members[i].Active = nonNil(out.Members[i].Active)
	}
	for i := range out.Groups {
		out.Groups[i].Addresses = nonNil(out.Groups[i].Addresses)
	}
	out.Problems, out.Notes = nonNil(c.Problems), nonNil(c.Notes)
	if out.Transitions == nil {
		out.Transitions = map[string]uint64{}
	}
	return &out
}

func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
