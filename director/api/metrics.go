package api

import (
	"cmp"
	"io"
	"math"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/ipvsd/ipvsd/director/status"
)

// Metrics holds the Prometheus registry and writes the response to a scrape.
type Metrics struct {
	registry     guardedRegistry
	durations    *checkDurations
	scrapeErrors prometheus.Counter
	failovers    failovers
}

// NewMetrics returns a registry with the metrics of the process itself.
func NewMetrics(version string) *Metrics {
	m := &Metrics{
		registry:  guardedRegistry{prometheus.NewRegistry()},
		durations: &checkDurations{of: map[string]*histogram{}},
		scrapeErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ipvsd_scrape_errors_total",
			Help: "Incomplete scrapes: the IPVS table could not be read, or the client disconnected.",
		}),
		failovers: newFailovers(),
	}
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "ipvsd_build_info",
		Help: "A constant 1; the labels have the version of ipvsd.",
	}, []string{"version", "goversion"})
	build.WithLabelValues(version, runtime.Version()).Set(1)
	m.registry.MustRegister(
		build,
		m.durations,
		m.scrapeErrors,
		m.failovers.phases,
		// In addition to the default metrics, export go_gc_heap_allocs_bytes_total. It
		// has the value of go_memstats_alloc_bytes_total, which withoutClashes removes.
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(
			collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/gc/heap/allocs:bytes$`)},
		)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return m
}

// Registerer returns the registerer for additional metrics. Their names must
// differ from those that Write derives from the status.
func (m *Metrics) Registerer() prometheus.Registerer { return m.registry }

// ObserveCheck counts one health check. It may be called from any goroutine.
func (m *Metrics) ObserveCheck(virtual string, seconds float64) {
	m.durations.observe(virtual, seconds)
}

// Write writes the response to a scrape: first the metrics from st, then those
// of the registry. If st.Kernel.ReadError is set, the values from the kernel
// are omitted, not written as zeros. Write first counts the failovers in st.
func (m *Metrics) Write(w io.Writer, format expfmt.Format, st status.Status) error {
	m.durations.keep(st.Virtuals)
	m.countFailovers(&st)
	openMetrics := format.FormatType() == expfmt.TypeOpenMetrics
	e := newExposition(w, openMetrics)
	e.status(&st)
	if err := e.flush(); err != nil {
		return err
	}
	families, gatherErr := m.registry.Gather() // families is valid even if there is an error
	if openMetrics {
		families = withoutClashes(families)
	}
	encoder := expfmt.NewEncoder(w, format)
	for _, family := range families {
		if err := encoder.Encode(family); err != nil {
			return err
		}
	}
	if openMetrics {
		if _, err := expfmt.FinalizeOpenMetrics(w); err != nil {
			return err
		}
	}
	return gatherErr
}

// withoutClashes removes counters whose name, without the suffix _total, is the
// name of another family. OpenMetrics strips that suffix, and a strict parser
// rejects the whole scrape if it contains go_memstats_alloc_bytes twice.
func withoutClashes(families []*dto.MetricFamily) []*dto.MetricFamily {
	names := make(map[string]bool, len(families))
	for _, f := range families {
		names[f.GetName()] = true
	}
	return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool {
		name, counter := strings.CutSuffix(f.GetName(), "_total")
		return counter && names[name]
	})
}

// family is a metric with one series for each virtual service or real server.
type family[T any] struct {
	name  string
	kind  kind
	help  string
	of    func(*status.Status, *T) bool // selects those that have a series; nil: all
	value func(*T) uint64
}

var virtualFamilies = []family[status.Virtual]{
	{
		"ipvsd_virtual_up", gauge, "1 while a real server of the virtual service is up or, if it isn't checked, gets traffic from the kernel.", virtualStateKnown,
		func(v *status.Virtual) uint64 {
			return boolValue(v.Up || slices.ContainsFunc(v.Reals, func(r status.Real) bool { return unchecked(&r) && up(&r) == 1 }))
		},
	},
	{
		"ipvsd_virtual_serving", gauge, "1 while the virtual service can take a new client, with a real server or the fallback.", nil,
		func(v *status.Virtual) uint64 { return boolValue(v.Serving) },
	},
	{
		"ipvsd_virtual_fallback", gauge, "1 while the fallback gets the virtual service's traffic.", kernelRead,
		func(v *status.Virtual) uint64 { return boolValue(v.Fallback) },
	},
	{
		"ipvsd_virtual_clients_failing", gauge,
		"1 while connections of clients arrive at this director but don't complete or get no replies, although " +
			"real servers are in service.", nil,
		func(v *status.Virtual) uint64 { return boolValue(v.ClientsFail != nil) },
	},
	{
		"ipvsd_virtual_fail_open", gauge, "1 while fail_open keeps failing real servers in service because too many fail at once.", nil,
		func(v *status.Virtual) uint64 { return boolValue(v.FailOpen != "") },
	},
	{
		"ipvsd_virtual_exclusive", gauge,
		"1 if the virtual service has exclusive = true: only one real server at a time gets connections. No value otherwise.",
		func(_ *status.Status, v *status.Virtual) bool { return v.Exclusive }, func(*status.Virtual) uint64 { return 1 },
	},
	{
		"ipvsd_discovery_real_servers", gauge,
		"Real servers in the latest usable list from the virtual service's discovery source.", discovers,
		func(v *status.Virtual) uint64 { return uint64(v.Discovery.Servers) },
	},
	{
		"ipvsd_discovery_failing", gauge,
		"1 while the virtual service's discovery source fails or lists no real server; its latest usable list stays in use.", discovers,
		func(v *status.Virtual) uint64 { return boolValue(v.Discovery.Error != "") },
	},
	{
		"ipvsd_discovery_vanished", gauge,
		"Real servers that are kept for a minute, because more than half of the discovered list vanished at once.", discovers,
		func(v *status.Virtual) uint64 { return uint64(v.Discovery.Held) },
	},
	{
		"ipvsd_virtual_checks_overdue", gauge, "Real servers of the virtual service whose health check is overdue: the last one began longer ago than the interval plus twice the timeout plus 5 s.", nil,
		func(v *status.Virtual) (n uint64) {
			for i := range v.Reals {
				n += boolValue(v.Reals[i].Check.Overdue)
			}
			return n
		},
	},
	{
		"ipvsd_virtual_connections_total", counter, "Connections that the kernel scheduled for the virtual service.", kernelRead,
		func(v *status.Virtual) uint64 { return v.Counters.Connections },
	},
	{
		"ipvsd_virtual_packets_in_total", counter, "Packets from clients to the virtual service.", kernelRead,
		func(v *status.Virtual) uint64 { return v.Counters.PacketsIn },
	},
	{
		"ipvsd_virtual_packets_out_total", counter,
		"Packets from real servers to clients, through the director. Replies bypass it with dr and tun.", kernelRead,
		func(v *status.Virtual) uint64 { return v.Counters.PacketsOut },
	},
	{
		"ipvsd_virtual_bytes_in_total", counter, "Bytes from clients to the virtual service.", kernelRead,
		func(v *status.Virtual) uint64 { return v.Counters.BytesIn },
	},
	{
		"ipvsd_virtual_bytes_out_total", counter,
		"Bytes from real servers to clients, through the director. Replies bypass it with dr and tun.", kernelRead,
		func(v *status.Virtual) uint64 { return v.Counters.BytesOut },
	},
}

var realFamilies = []family[status.Real]{
	{
		"ipvsd_real_server_up", gauge, "1 if the real server is up, 0 if it is down or was not checked yet. Without health checks: 1 if the kernel gives it traffic.",
		verdict, up,
	},
	{
		"ipvsd_real_server_draining", gauge, "1 while the real server is draining: it gets no new connections, and its existing ones have not ended.", configured,
		func(r *status.Real) uint64 { return boolValue(r.State == status.StateDraining) },
	},
	{
		"ipvsd_real_server_drain_deadline_timestamp_seconds", gauge, "Deadline of the real server's drain, in Unix time. No value without a drain that has a deadline.", hasDeadline,
		func(r *status.Real) uint64 { return seconds(*r.Hold.Deadline) },
	},
	{
		"ipvsd_real_server_agent_drains", gauge, "1 while the real server asks for weight 0, by its agent or drain_status. No value otherwise.",
		func(_ *status.Status, r *status.Real) bool { return r.AgentDrains }, func(*status.Real) uint64 { return 1 },
	},
	{
		"ipvsd_real_server_disabled", gauge, "1 while an operator keeps the real server out of service: drained, disabled, or by a file in maintenance_dir.", configured,
		func(r *status.Real) uint64 {
			return boolValue(r.State == status.StateDrained || r.State == status.StateDisabled || r.State == status.StateMaintenance)
		},
	},
	{
		"ipvsd_real_server_configured_weight", gauge, "The real server's configured weight.", configured,
		func(r *status.Real) uint64 { return uint64(r.Configured) },
	},
	{
		"ipvsd_real_server_spare", gauge,
		"1 if the real server gets no clients from this director while all is well: it is a backup, has weight 0 in the configuration " +
			"or is not the writer, or this standby serves only itself. No value otherwise.",
		func(_ *status.Status, r *status.Real) bool { return r.Spare }, func(*status.Real) uint64 { return 1 },
	},
	{
		"ipvsd_real_server_failures_total", counter,
		"How often the real server went down or was suspended. One outage counts once, and none counts while the server is drained or disabled.", configured,
		func(r *status.Real) uint64 { return r.Failures },
	},
	{
		"ipvsd_real_server_damped", gauge, "1 while the real server is up but gets no traffic because it flaps.", configured,
		func(r *status.Real) uint64 { return boolValue(r.Damped) },
	},
	{
		"ipvsd_real_server_down_here", gauge, "1 while only this director sees the real server down and all others see it up, in groups with holders = \"all\". Otherwise no value.",
		func(_ *status.Status, r *status.Real) bool { return len(r.UpOn) > 0 },
		func(*status.Real) uint64 { return 1 },
	},
	{
		"ipvsd_real_server_state_since_timestamp_seconds", gauge, "When the real server's current state began, in Unix time. No value if that isn't known.",
		func(_ *status.Status, r *status.Real) bool { return !r.Since.IsZero() },
		func(r *status.Real) uint64 { return seconds(r.Since) },
	},
	{
		"ipvsd_certificate_expiry_timestamp_seconds", gauge,
		"Earliest expiry in the certificate chain that the last health check got, in Unix time. No value if the " +
			"check sees no certificate.",
		func(_ *status.Status, r *status.Real) bool { return r.Check.CertUntil != nil },
		func(r *status.Real) uint64 { return seconds(*r.Check.CertUntil) },
	},
	{
		"ipvsd_certificate_lifetime_seconds", gauge,
		"Whole period of validity of the certificate that expires first. No value if the real server doesn't send that one.",
		func(_ *status.Status, r *status.Real) bool { return r.Check.CertLifetime > 0 },
		func(r *status.Real) uint64 { return uint64(r.Check.CertLifetime) },
	},
}

// kernelFamilies are the realFamilies whose values come from the kernel's
// table.
var kernelFamilies = []family[status.Real]{
	{
		"ipvsd_real_server_weight", gauge,
		"The real server's current weight in the kernel; 0 if it is quiescent or not in the IPVS table.", nil,
		func(r *status.Real) uint64 { return uint64(r.Weight) },
	},
	{
		"ipvsd_real_server_active_connections", gauge, "Established connections and incomplete handshakes of the real server.", nil,
		func(r *status.Real) uint64 { return uint64(r.Active) },
	},
	{
		"ipvsd_real_server_inactive_connections", gauge,
		"Connections to the real server that don't count as active: closing or closed ones, and all UDP flows.", nil,
		func(r *status.Real) uint64 { return uint64(r.Inactive) },
	},
	{
		"ipvsd_real_server_sticky_sessions", gauge,
		"Sticky sessions of the real server, including those that have moved but not expired. No value without persistence.",
		func(_ *status.Status, r *status.Real) bool { return r.Sticky }, func(r *status.Real) uint64 { return uint64(r.Sessions) },
	},
	{
		"ipvsd_real_server_connections_total", counter,
		"Connections that the kernel scheduled to the real server since it was added to the IPVS table.", inKernel,
		func(r *status.Real) uint64 { return r.Counters.Connections },
	},
	{
		"ipvsd_real_server_packets_in_total", counter,
		"Packets from clients to the real server since it was added to the IPVS table.", inKernel,
		func(r *status.Real) uint64 { return r.Counters.PacketsIn },
	},
	{
		"ipvsd_real_server_packets_out_total", counter,
		"Packets from the real server to clients, through the director. Replies bypass it with dr and tun.", inKernel,
		func(r *status.Real) uint64 { return r.Counters.PacketsOut },
	},
	{
		"ipvsd_real_server_bytes_in_total", counter,
		"Bytes from clients to the real server since it was added to the IPVS table.", inKernel,
		func(r *status.Real) uint64 { return r.Counters.BytesIn },
	},
	{
		"ipvsd_real_server_bytes_out_total", counter,
		"Bytes from the real server to clients, through the director. Replies bypass it with dr and tun.", inKernel,
		func(r *status.Real) uint64 { return r.Counters.BytesOut },
	},
}

func inKernel(_ *status.Status, r *status.Real) bool { return r.InKernel }

func discovers(_ *status.Status, v *status.Virtual) bool { return v.Discovery != nil }

func kernelRead(st *status.Status, _ *status.Virtual) bool {
	return st.Kernel.ReadError == ""
}

// configured excludes the fallback server and real servers that were removed
// from the configuration: an alert on "not up" must not fire for them.
func configured(_ *status.Status, r *status.Real) bool {
	return r.State != status.StateFallback && r.State != status.StateLeaving
}

// verdict also excludes real servers without a health check if the kernel's
// table could not be read, because their state is then unknown.
func verdict(st *status.Status, r *status.Real) bool {
	return configured(st, r) && (st.Kernel.ReadError == "" || !unchecked(r))
}

// virtualStateKnown excludes virtual services whose state is unknown: the
// kernel's table could not be read, no checked real server is up, and there is
// a real server without a health check.
func virtualStateKnown(st *status.Status, v *status.Virtual) bool {
	return v.Up || st.Kernel.ReadError == "" || !slices.ContainsFunc(v.Reals, func(r status.Real) bool { return unchecked(&r) })
}

func hasDeadline(_ *status.Status, r *status.Real) bool {
	return r.State == status.StateDraining && r.Hold != nil && r.Hold.Deadline != nil
}

func unchecked(r *status.Real) bool {
	return cmp.Or(r.Verdict, r.State) == status.StateUnchecked
}

// up returns 1 if the health check passes, even if an operator has drained or
// disabled the real server. Without a health check, it returns 1 if the real
// server has a weight above 0 in the kernel.
func up(r *status.Real) uint64 {
	if unchecked(r) {
		return boolValue(r.InKernel && r.Weight > 0)
	}
	return boolValue(cmp.Or(r.Verdict, r.State) == status.StateUp)
}

// labeled is a virtual service or a real server with the labels that all its
// series have. Formatting them once takes less time than writing the series.
type labeled[T any] struct {
	item   *T
	labels string
}

func writeFamilies[T any](e *exposition, st *status.Status, families []family[T], all []labeled[T]) {
	for _, f := range families {
		e.family(f.name, f.kind, f.help)
		for _, x := range all {
			if f.of == nil || f.of(st, x.item) {
				e.sample(f.name, f.value(x.item), x.labels)
			}
		}
	}
}

// services writes the metrics of all virtual services and their real servers.
func (e *exposition) services(st *status.Status) {
	count := 0
	for i := range st.Virtuals {
		count += len(st.Virtuals[i].Reals)
	}
	virtuals := make([]labeled[status.Virtual], 0, len(st.Virtuals))
	reals := make([]labeled[status.Real], 0, count)
	for i := range st.Virtuals {
		v := &st.Virtuals[i]
		name := formatLabel("virtual", v.Name)
		virtuals = append(virtuals, labeled[status.Virtual]{v, name})
		for j := range v.Reals {
			r := &v.Reals[j]
			reals = append(reals, labeled[status.Real]{r, name + "," + formatLabel("real", r.Address)})
		}
	}
	writeFamilies(e, st, virtualFamilies, virtuals)
	writeFamilies(e, st, realFamilies, reals)
	if st.Kernel.ReadError == "" {
		writeFamilies(e, st, kernelFamilies, reals)
	}

	const info = "ipvsd_real_server_info"
	e.family(info, gauge, "A constant 1 for each real server that has a name in the configuration, which is in the label name.")
	for _, x := range reals {
		if x.item.Name != "" {
			e.sample(info, 1, x.labels, formatLabel("name", x.item.Name))
		}
	}

	const duration = "ipvsd_real_server_check_duration_seconds"
	e.family(duration, gauge, "Duration of the real server's last health check; with several checks, of the failing one or else the first.")
	for _, x := range reals {
		if last := x.item.Check.Last; last != nil {
			e.ratio(duration, math.Round(last.Seconds*1e6)/1e6, x.labels) // more digits only make the scrape longer
		}
	}

	const checks = "ipvsd_checks_total"
	e.family(checks, counter, "Checks of a real server, by result: ok, failed, void (ignored, because the director itself could not run it, for example for lack of file descriptors).")
	for _, x := range reals {
		if r := x.item; r.Check.Type != "" && !unchecked(r) {
			e.sample(checks, r.Check.Good, x.labels, `result="ok"`)
			e.sample(checks, r.Check.Bad, x.labels, `result="failed"`)
			e.sample(checks, r.Check.Void, x.labels, `result="void"`)
		}
	}
}
