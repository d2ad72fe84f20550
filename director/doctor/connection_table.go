package doctor

import (
	"context"
	"fmt"
	"math/bits"
	"os"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	longChain    = 8    // entries in a bucket
	usualBuckets = 4096 // the default of most kernels
	packageBits  = 20   // conn_tab_bits in deploy/modprobe.conf
)

// tableFacts describe the kernel's table of connections.
type tableFacts struct {
	counters.Size
	share float64 // of the memory that would be available without it
	limit uint64  // of the buckets; 0: unknown
}

func readTableFacts(ctx context.Context, proc string, kernel table.Kernel) (t tableFacts, err error) {
	if t.Size, err = counters.ReadSize(ctx, kernel); err != nil {
		return t, err
	}
	memory, err := conns.ReadMemory(proc)
	t.share = memory.Share(t.Entries * conns.EntryBytes)
	return t, err
}

func (s Sources) connectionTable(ctx context.Context, f *Facts) {
	if !f.IPVS || f.Config == nil || f.onlyAddresses() {
		return
	}
	var kernel ipvs.Table
	defer kernel.Close()
	t, err := readTableFacts(ctx, s.Proc, &kernel)
	if err != nil {
		f.unknown("connection table", err, "hash-chains", "hash-size")
		return
	}
	f.table = t
	f.table.limit = readBucketLimit()
	f.timeList(ctx, conns.Kernel{})
}

func readBucketLimit() uint64 {
	text, _ := os.ReadFile("/sys/module/ip_vs/parameters/conn_tab_bits")
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 6)
	if err != nil {
		return 0
	}
	return 1 << n
}

// growsItself reports whether the kernel adapts the number of buckets to the entries, as Linux does since 7.1.
// conn_tab_bits is then the limit.
func (f *Facts) growsItself() bool { return f.Sysctls["net/ipv4/vs/conn_lfactor"] != "" }

func longChains(f *Facts) []Finding {
	if f.table.Chain() < longChain {
		return nil
	}
	effect := fmt.Sprintf("that slows down forwarding, because each packet searches a chain of %.1f entries", f.table.Chain())
	return []Finding{f.table.resize(effect)}
}

func smallHashTable(f *Facts) []Finding {
	most, enough := f.table.Buckets, "that is enough now"
	if f.growsItself() {
		most, enough = f.table.limit, fmt.Sprintf("it can grow to %d buckets", f.table.limit)
	}
	if most == 0 || most > usualBuckets || f.table.Chain() >= longChain {
		return nil
	}
	effect := fmt.Sprintf("%s, but forwarding slows down above about %d connections", enough, longChain*most)
	return []Finding{f.table.resize(effect)}
}

func (t tableFacts) resize(effect string) Finding {
	return Finding{
		Object: "conn_tab_bits",
		Reason: fmt.Sprintf("the connection table has %d hash buckets and %s; %s",
			t.Buckets, table.Count(int(t.Entries), "connection"), effect),
		Fix: fmt.Sprintf("echo 'options ip_vs conn_tab_bits=%d' >>/etc/modprobe.d/ip_vs.conf\n", max(packageBits, bits.Len64(t.Entries))) +
			"# then reboot this director while it is a standby, or see \"The size of the hash table\" in connection-table.md",
	}
}

func crowdedTable(f *Facts) []Finding {
	if !f.Host.Crowded {
		return nil
	}
	return []Finding{{
		Object: "connection table",
		Reason: fmt.Sprintf("its %d entries take %.0f %% of the available memory, so only SYN packets can create new entries; "+
			"in a flood, new connections are dropped at 75 %% or more", f.table.Entries, 100*f.table.share),
		Fix: "if it is a flood, filter it upstream of the directors; otherwise add memory, or shorten the timeouts in [ipvs]",
	}}
}

// TableMetrics returns the metrics of the kernel's connection table. They are read at each scrape.
func TableMetrics(kernel table.Kernel) prometheus.Collector { return tableMetrics{kernel} }

type tableMetrics struct{ kernel table.Kernel }

func tableMetric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("ipvsd_connection_table_"+name, help, nil, nil)
}

var tableGauges = map[*prometheus.Desc]func(tableFacts) float64{
	tableMetric("entries", "Connections and persistence templates in the kernel's table, including synchronized ones."): func(t tableFacts) float64 {
		return float64(t.Entries)
	},
	tableMetric("buckets", "Hash buckets of the kernel's connection table; 0 without the module ip_vs."): func(t tableFacts) float64 {
		return float64(t.Buckets)
	},
	tableMetric("chain_length", "Average number of entries in a hash bucket. Each packet searches one bucket."): tableFacts.Chain,
	tableMetric("memory_ratio", "The connection table's share of the memory that would be available without it."): func(t tableFacts) float64 {
		return t.share
	},
}

func (tableMetrics) Describe(out chan<- *prometheus.Desc) {
	for desc := range tableGauges {
		out <- desc
	}
}

func (m tableMetrics) Collect(out chan<- prometheus.Metric) {
	t, err := readTableFacts(context.Background(), ThisMachine.Proc, m.kernel)
	if err != nil {
		return // ipvsd_scrape_errors_total counts a table that can't be read
	}
	for desc, value := range tableGauges {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value(t))
	}
}
