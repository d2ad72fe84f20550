package vip

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestWhatIsRetried counts the reads of the kernel in the ten seconds after one of two addresses has gone.
func TestWhatIsRetried(t *testing.T) {
	const addr = "192.0.2.10/32"
	for _, c := range []struct {
		name    string
		prepare func(*fakeKernel)
		retries bool
	}{
		{"it can't be added", func(k *fakeKernel) {
			k.fail = func(s Step) error {
				if s.Addr.String() == addr {
					return errors.New("no buffer space")
				}
				return nil
			}
		}, true},
		{"it is another program's", func(k *fakeKernel) { k.own(addr, "eth0") }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := newFake(eth(1, "eth0"))
			c.prepare(k)
			r := newRig(t, k)
			r.Set([]Want{want(addr, "eth0"), want("192.0.2.11/32", "eth0")})
			time.Sleep(time.Second)
			k.lose(addr)
			time.Sleep(time.Second)
			k.mu.Lock()
			before := k.reads
			k.mu.Unlock()
			time.Sleep(10 * time.Second)
			k.mu.Lock()
			defer k.mu.Unlock()
			if got := k.reads > before; got != c.retries {
				t.Errorf("%s: got retries: %t, want %t", c.name, got, c.retries)
			}
		})
	}
}
