package director

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
)

func TestCrashIsProblemForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		worker.ReportCrashesTo(log)
		defer worker.ReportCrashesTo(nil)
		d := New(new(config.Config), Options{Log: log, Checks: checker.New(checker.Options{Log: log})})
		_ = worker.SideJob("doctor").Do(func() { panic("planted") })
		for _, want := range [][]string{{"the doctor job crashed with a panic: planted"}, nil} {
			var got []string
			for _, p := range d.ownProblems() {
				got = append(got, p.Text)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			time.Sleep(90 * time.Second)
		}
	})
}
