package status

import "time"

// certificateNotice is how long before its end a certificate is reported, unless it is short-lived.
const certificateNotice = 14 * 24 * time.Hour

// CertExpiresSoon reports whether the certificate of a check has expired, or should have been renewed by now.
// ACME clients renew when a third of the lifetime is left, so a quarter is late. The alert rules have the same limits.
func (c *Check) CertExpiresSoon(now time.Time) bool {
	if c.CertUntil == nil {
		return false
	}
	left := c.CertUntil.Sub(now)
	isEarly := c.CertLifetime > 0 && left.Seconds() >= c.CertLifetime/4
	return left < certificateNotice && !isEarly
}
