package passive

import (
	"iter"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/kernel/sockopt"
	"github.com/ipvsd/ipvsd/director/table"
)

// counterReader reads the counters of IPVS. Tests replace it.
type counterReader interface {
	readTotals(now time.Time) (totals, error)
	readProc() (iter.Seq[counters.Server], error)
	readOptions(_ table.ServiceKey, expected int) ([]sockopt.Real, error)
	close()
}

// totals describe the traffic of all virtual services together, as counters.Meter measures it.
type totals struct {
	forwarded      counters.Traffic
	busy           bool
	connectionRate float64
	lastConnection time.Time
}

// kernelCounters reads the counters from the kernel. The zero value is ready for use.
type kernelCounters struct {
	meter   counters.Meter
	proc    counters.Table
	options sockopt.IPVS
}

func (k *kernelCounters) readTotals(now time.Time) (totals, error) {
	err := k.meter.Read(now)
	return totals{k.meter.Total, k.meter.Busy(), k.meter.Connections, k.meter.LastConnection}, err
}

func (k *kernelCounters) readProc() (iter.Seq[counters.Server], error) { return k.proc.Read() }

func (k *kernelCounters) readOptions(key table.ServiceKey, expected int) ([]sockopt.Real, error) {
	k.options.Open()
	return k.options.Reals(key, expected)
}

func (k *kernelCounters) close() {
	k.meter.Close()
	k.proc.Close()
	k.options.Close()
}
