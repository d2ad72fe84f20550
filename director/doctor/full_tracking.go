package doctor

import "time"

const trackingCheck = "conntrack-full"

// ExcuseSilence returns why a health check that began at this time may have sent no packet, or "".
// The status then soon has that reason as a problem. Only one goroutine may call it.
func (r *PeriodicCheck) ExcuseSilence(began time.Time) string {
	if !r.tracking.ManySince(began) {
		return ""
	}
	if time.Since(r.woken) >= repairInterval {
		r.woken = time.Now()
		r.Wake()
	}
	return "this director's conntrack table was full"
}
