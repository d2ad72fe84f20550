package passive

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
)

// Slow system calls must not make the pause longer than it is with /proc.
func TestCheaperWayReadsTheCounts(t *testing.T) {
	fast, slow := readCost{1, 1}, readCost{time.Hour, time.Hour}
	for _, c := range []struct {
		name          string
		proc, options readCost
		usesOptions   bool
	}{
		{"nothing is known", nil, nil, false},
		{"options get a second try", fast, readCost{time.Hour}, true},
		{"options are cheaper", slow, fast, true},
		{"options cost more", fast, slow, false},
	} {
		k := newKernelTraffic(slog.New(slog.DiscardHandler))
		k.procCost, k.optionsCost = c.proc, c.options
		now := time.Now()
		k.readCounts(&servers{cfg: &config.Config{}}, now)
		k.close()
		if used := len(k.optionsCost) > len(c.options); used != c.usesOptions {
			t.Errorf("%s: used the options: %v", c.name, used)
		}
		if pause := k.nextRead.Sub(now); pause > pausePerRead*fast.usual() {
			t.Errorf("%s: the pause is %v", c.name, pause)
		}
	}
}
