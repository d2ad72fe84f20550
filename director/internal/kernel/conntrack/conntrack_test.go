package conntrack

import (
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Drops
		var kernel counters
		for _, step := range []struct {
			name              string
			after             time.Duration
			full              bool
			dropped, admitted uint32
			lately, many      bool
		}{
			{"at its limit, and old flows make room", time.Second, true, 0, math.MaxUint32 - 100, false, false},
			{"one in a hundred finds no room", time.Second, true, 10, 990, true, false},
			{"half of them find none", time.Second, true, 500, 500, true, true},
			{"the kernel has just made some room", time.Second, false, 3, 0, true, true},
			{"a check from before the cure", time.Second, false, 0, 0, true, true},
			{"a later check", 2 * time.Second, false, 0, 0, true, false},
			{"at its limit again, without drops", recent, true, 0, 0, false, false},
			{"drops with another cause", recent, false, 5, 0, false, false},
		} {
			time.Sleep(step.after)
			kernel.dropped += step.dropped
			kernel.admitted += step.admitted
			d.update(func() bool { return step.full }, func() (counters, error) { return kernel, nil })
			if lately, many := d.Lately(), d.ManySince(time.Now().Add(-2*time.Second)); lately != step.lately || many != step.many {
				t.Errorf("%s: lately %v, many %v", step.name, lately, many)
			}
		}
	})
}

func TestOldDropsAreNotNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Drops
		for _, step := range []struct {
			name       string
			after      time.Duration
			dropped    uint32 // since the boot
			full, want bool
		}{
			{"the first reading", 0, 100, true, false},
			{"a month later", 30 * 24 * time.Hour, 200, true, false},
			{"drops with another cause", time.Minute, 300, false, false},
			{"at its limit after those", time.Minute, 300, true, false},
			{"new drops", 10 * time.Minute, 301, true, true},
		} {
			time.Sleep(step.after)
			d.update(func() bool { return step.full }, func() (counters, error) { return counters{dropped: step.dropped}, nil })
			if got := d.Lately(); got != step.want {
				t.Errorf("%s: Lately is %v, want %v", step.name, got, step.want)
			}
		}
	})
}

func FuzzParseCounters(f *testing.F) {
	f.Add("drop\n1 2 x\n", uint32(0xab), uint32(math.MaxUint32))
	f.Fuzz(func(t *testing.T, junk string, a, b uint32) {
		parseCounters(junk)
		text := fmt.Sprintf("entries  drop early_drop\n00000009  %08x 00000001\n00000009  %08x %08[1]x\n", a, b)
		if got := parseCounters(text); got != (counters{dropped: a + b, admitted: a + 1}) {
			t.Errorf("%+v from\n%s", got, text)
		}
	})
}
