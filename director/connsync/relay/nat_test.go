package relay

import (
	"errors"
	"log/slog"
	"net/netip"
	"testing"
)

func TestNATWatch(t *testing.T) {
	for _, nftables := range []bool{true, false} {
		var rule, exempt, closed bool // the state of the kernel
		losses := 0
		w := natWatch{
			log:  slog.New(slog.DiscardHandler),
			lost: func() { losses++ },
			probe: func(netip.Addr) (translated, error) {
				if closed {
					return translated{}, errors.New("timeout")
				}
				return translated{master: rule && !exempt}, nil
			},
			setNotrack: func(bool) (changed bool, err error) {
				if !nftables {
					return false, errors.New("not supported")
				}
				changed, exempt = !exempt, true
				return changed, nil
			},
		}
		for _, step := range []struct {
			name              string
			change            func()
			suspicious        bool
			losses            int  // so far, with nftables
			translated, stale bool // without nftables
		}{
			{"a forged message", func() {}, true, 0, false, false},
			{"a rule, and a lost probe", func() { rule, closed = true, true }, true, 0, false, false},
			{"the probe is repeated", func() { closed = false }, false, 1, true, false},
			{"another forged message", func() {}, true, 1, true, false},
			{"a lost probe proves nothing", func() { closed = true }, false, 1, true, false},
			{"a flush", func() { exempt, closed = false, false }, false, 2, true, false},
			{"the rule is gone", func() { rule = false }, false, 2, false, true},
			{"at rest", func() {}, false, 2, false, false},
		} {
			step.change()
			stale := w.check(netip.MustParseAddrPort("192.0.2.1:4711"), step.suspicious)
			if nftables {
				step.translated, step.stale = false, false
			} else {
				step.losses = 0
			}
			if losses != step.losses || w.translated.master != step.translated || stale != step.stale {
				t.Errorf("nftables %t, %s: %d losses, %+v, stale %t", nftables, step.name, losses, w.translated, stale)
			}
		}
	}
}
