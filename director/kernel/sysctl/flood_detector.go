package sysctl

import "time"

// A table that grows more slowly than floodGrowth in floodWindow doesn't reach hardLimit within 15 minutes, the kernel's
// longest timeout. So its entries expire as fast as they came.
const (
	floodGrowth = 0.005 // a share of the memory
	floodWindow = 5 * time.Second
	floodPause  = time.Minute
)

// floodDetector recognizes a flood by the growth of the table. The kernel doesn't count the connections that it refuses,
// so only letting them in again shows whether the flood is over.
type floodDetector struct {
	start time.Time // of the window
	bytes uint64    // of the table at that time
	until time.Time
}

// observe takes a measurement, and reports whether the table has grown fast within the last floodPause.
func (d *floodDetector) observe(now time.Time, u usage) bool {
	if !d.start.IsZero() && u.bytes > d.bytes {
		newPart := float64(u.bytes-d.bytes) / float64(u.bytes)
		if newPart*u.share > floodGrowth {
			d.until = now.Add(floodPause)
		}
	}
	if now.Sub(d.start) >= floodWindow {
		d.start, d.bytes = now, u.bytes
	}
	return now.Before(d.until)
}
