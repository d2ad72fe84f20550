package api

import (
	"maps"
	"slices"
	"strconv"

	"github.com/ipvsd/ipvsd/director/status"
)

func (e *exposition) status(st *status.Status) {
	e.director(st)
	e.problems(st)
	e.cluster(st.Cluster)
	e.addresses(st)
	e.shadow(st.Shadow)
	e.services(st)
}

func (e *exposition) director(st *status.Status) {
	e.single("ipvsd_ready", gauge,
		"1 after the IPVS table was set up and every real server had its first check result.", boolValue(st.Ready))
	e.single("ipvsd_cluster_active", gauge,
		"1 if this director is active, that is, has VIPs; 0 on a standby. A single director is always active.", boolValue(st.Active))

	const digits = 12 // a float64 represents 48 bits exactly
	if hash, err := strconv.ParseUint(st.Config.Hash[:min(digits, len(st.Config.Hash))], 16, 64); err == nil {
		e.single("ipvsd_config_hash", gauge, "First 48 bits of the SHA-256 of the running configuration file, to compare directors and to detect changes.", hash)
	}
	e.single("ipvsd_config_last_reload_successful", gauge, "0 if the last reload was refused, or would have been at the start, because of errors in the configuration file.", boolValue(st.Config.Error == ""))
	if !st.Config.Loaded.IsZero() {
		e.single("ipvsd_config_last_reload_success_timestamp_seconds", gauge, "When the running configuration was loaded, in Unix time.", seconds(st.Config.Loaded))
	}
	e.byLabel("ipvsd_reload_total", counter, "Reloads of the configuration file, by result: ok, refused.", "result", st.Config.Reloads)

	e.single("ipvsd_kernel_programmed", gauge,
		"1 once the whole IPVS table has matched the desired state.", boolValue(st.Kernel.Programmed))
	if !st.Kernel.Synced.IsZero() {
		e.single("ipvsd_kernel_synced_timestamp_seconds", gauge,
			"When the IPVS table last matched the desired state, in Unix time.", seconds(st.Kernel.Synced))
	}
	e.byLabel("ipvsd_kernel_drift_total", counter,
		"Changes to the IPVS table by other programs, by kind: service_missing, service_changed, real_missing, real_changed, "+
			"real_unexpected. Each was repaired.", "kind", st.Kernel.Drifts,
		"real_changed", "real_missing", "real_unexpected", "service_changed", "service_missing")
	if st.Kernel.ReadError == "" {
		e.single("ipvsd_kernel_foreign_services", gauge, "Virtual services in the kernel that other programs created. ipvsd does not change them.", uint64(max(st.Kernel.Foreign, 0)))
	}
}

func (e *exposition) problems(st *status.Status) {
	counts := map[string]uint64{}
	for _, p := range slices.Concat(st.Problems, st.Notices) {
		counts[formatLabel("code", p.Code)+","+formatLabel("director", p.Director)+","+formatLabel("severity", p.Severity)]++
	}
	const name = "ipvsd_problems"
	e.family(name, gauge, "Number of problems of a kind that a director of the cluster has. No value if it has none.")
	for _, labels := range slices.Sorted(maps.Keys(counts)) {
		e.sample(name, counts[labels], labels)
	}
}

// addressFamilies have one series for each address, except for addresses that
// another director holds: on a standby, 0 would fire an alert and 1 would be
// wrong.
var addressFamilies = []struct {
	name  string
	kind  kind
	help  string
	value func(*status.Address) uint64
}{
	{
		"ipvsd_address_present", gauge,
		"1 if this machine has the VIP, 0 if it is missing. No value if another director of the cluster has it, or if another " +
			"program manages it and it is not here.",
		func(a *status.Address) uint64 { return boolValue(a.State != status.AddressMissing) },
	},
	{
		"ipvsd_address_conflict", gauge, "1 while another machine answers ARP or neighbor solicitations for a VIP that this director has.",
		func(a *status.Address) uint64 { return boolValue(a.Conflict != "") },
	},
	{
		"ipvsd_address_repaired_total", counter, "How often the VIP was restored after another program had removed it.",
		func(a *status.Address) uint64 { return a.Repaired },
	},
}

func (e *exposition) addresses(st *status.Status) {
	for _, f := range addressFamilies {
		e.family(f.name, f.kind, f.help)
		for i := range st.Addresses {
			if a := &st.Addresses[i]; a.State != status.AddressElsewhere {
				e.sample(f.name, f.value(a), formatLabel("address", a.Address), formatLabel("interface", a.Interface))
			}
		}
	}
}
