// Package scorecard measures what clients get when real servers die, restart or are deployed, and when the directors of a cluster
// have gray failures. It compares that with earlier releases, ldirectord and keepalived, and can play any of them.
//
// A new farm is one row in cells_test.go, and a new story one entry in stories_test.go or gray_stories_test.go.
// docs/inside/testing.md has the commands.
package scorecard

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

var (
	pattern = flag.String("cells", "", `a regular expression for the cells' names, or "sample" for the cells of CI`)
	record  = flag.String("record", "", "store the results under this name, and don't fail for them")
	rounds  = flag.Int("rounds", 1, "how often each moment of a cell is played")
	logs    = flag.Bool("logs", false, "print the changes of weights and the director's log for each run")
)

// A cell that seems worse is played again in so many rounds, and their mean counts.
const replayRounds = 4

func TestMain(m *testing.M) {
	lab.MaybeInit()
	os.Exit(m.Run())
}

func TestScorecard(t *testing.T) {
	switch {
	case testing.Short():
		t.Skip("-short leaves out the tests that need a kernel")
	case *pattern == "" && !lab.Requested():
		t.Skip("without -cells or -run, no cell is played; this plays all: make scorecard")
	case *pattern == "":
		*pattern = "sample"
	}
	cells, err := selectCells(*pattern)
	must(t, err)
	if lab.Inside() {
		playInside(t, cells)
		return
	}
	before, err := loadStored()
	must(t, err)
	scores := playAndJudge(t, cells, before)
	if *record != "" {
		recordScores(t, scores)
	}
}

// playAndJudge prints the scorecard, and returns the score of each cell that the binary can play.
func playAndJudge(t *testing.T, cells []cell, before stored) map[string]score {
	kernels := newLabs(t)
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()

	// Each farm has a lab of its own.
	program := programOf(farm.Binary())
	farms := map[string]farmRuns{}
	for _, first := range cells {
		name := first.setup.name
		if farms[name] != nil || !canPlay(program, first) {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(cells), func(c cell) bool { return c.setup.name != name || !canPlay(program, c) })
		play := sync.OnceValues(func() (map[string][]outcome, error) { return playFarm(ctx, kernels, own, before) })
		farms[name] = play
		running.Go(func() { _, _ = play() })
	}

	scores := map[string]score{}
	for _, table := range tables {
		own := slices.DeleteFunc(slices.Clone(cells), func(c cell) bool { return !table.has(c.setup) })
		if len(own) > 0 {
			maps.Copy(scores, judgeTable(t, newReport(table, before), own, farms))
		}
	}
	return scores
}

// farmRuns waits until a farm's lab has ended, and returns the outcomes of each cell's runs.
type farmRuns func() (map[string][]outcome, error)

// judgeTable prints the cells of one table, and returns their scores.
func judgeTable(t *testing.T, r *report, cells []cell, farms map[string]farmRuns) map[string]score {
	scores := map[string]score{}
	var failed int
	for _, c := range cells {
		if !canPlay(programOf(farm.Binary()), c) {
			r.printCell("", c, "can't play")
			continue
		}
		runs, err := farms[c.setup.name]()
		must(t, err)
		o := combine(runs[c.name])
		scores[c.name] = o.score
		problem := verdict(c, o, r.stored.bars(c))
		r.add(c, o.score, problem)
		r.printRounds(c, runs[c.name])
		if c.setup.has(retry) && !hasRetry(farm.Binary(), c.setup) {
			r.note("played without retry, which this program lacks")
		}
		r.printExceptions(c, o)
		if problem != "" {
			failed++
		}
	}
	r.printSums()
	if *record == "" && failed > 0 {
		t.Errorf("%d of %d cells are worse", failed, len(scores))
	}
	if *record == "" && r.core.mine.Failed > mostCoreFailures {
		t.Errorf("the core cells fail %.0f requests, want at most %d", r.core.mine.Failed, mostCoreFailures)
	}
	return scores
}

// playFarm plays cells of one farm, and again those that seem worse.
func playFarm(ctx context.Context, kernels labs, cells []cell, before stored) (map[string][]outcome, error) {
	kernels.free <- struct{}{}
	defer func() { <-kernels.free }()
	runs, err := kernels.play(ctx, cells, *rounds)
	if err != nil || *record != "" || *rounds >= replayRounds || isRival(programOf(farm.Binary())) {
		return runs, err
	}
	doubtful := slices.DeleteFunc(slices.Clone(cells), func(c cell) bool {
		o := combine(runs[c.name])
		return brokenPromise(o) != "" || verdict(c, o, before.bars(c)) == ""
	})
	if len(doubtful) == 0 {
		return runs, nil
	}
	again, err := kernels.play(ctx, doubtful, replayRounds)
	maps.Copy(runs, again)
	return runs, err
}

func newLabs(t *testing.T) labs {
	l := labs{dir: t.TempDir(), free: make(chan struct{}, runtime.NumCPU())}
	must(t, farm.Build(l.dir))
	_, err := os.Stat(farm.Binary())
	must(t, err)
	l.clock, err = lab.BuildClock(l.dir)
	must(t, err)
	return l
}

func recordScores(t *testing.T, scores map[string]score) {
	s, err := loadStored() // another run may have written it meanwhile
	must(t, err)
	for name, mine := range scores {
		s.set(entry{cell: name, who: *record, score: mine})
	}
	must(t, s.save())
	fmt.Printf("%s has %d new results of %s\n", storedFile, len(scores), *record)
}
