package status

import (
	"testing"
	"time"
)

func TestCertExpiresSoon(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1e9, 0)
	for _, tt := range []struct {
		lifetime, left time.Duration
		want           bool
	}{
		{365 * day, 15 * day, false},
		{365 * day, 13 * day, true},
		{90 * day, 15 * day, false},
		{90 * day, 13 * day, true},
		{6 * day, 2 * day, false},
		{6 * day, day, true},
		{6 * day, -day, true},
		{0, 15 * day, false},
		{0, 13 * day, true},
	} {
		c := Check{CertUntil: new(now.Add(tt.left)), CertLifetime: tt.lifetime.Seconds()}
		if got := c.CertExpiresSoon(now); got != tt.want {
			t.Errorf("%s left of %s: got %t, want %t", tt.left, tt.lifetime, got, tt.want)
		}
	}
	if new(Check).CertExpiresSoon(now) {
		t.Error("a check without a certificate has one that expires")
	}
}
