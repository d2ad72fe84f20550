// Package ordinary runs healthy but unusual farms through everyday chores, and expects nothing to go wrong. A cell is one
// entry of setups with one of chores or disturbances. It uses only files and commands, so it can test any release.
package ordinary

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

var (
	pattern = flag.String("cells", "", `a regular expression for SET-UP/CHORE, or "sample" for the cells of CI`)
	part    = flag.String("part", "1/1", "2/3 runs the second of each three cells")
)

type cell struct {
	setup  setup
	column column
	inCI   bool
}

func (c cell) String() string { return c.setup.name + "/" + c.column.name }

// column is what happens to each set-up that has what it needs.
type column struct {
	name  string
	needs trait
	run   func(*testing.T, setup)
}

func (c cell) needsNftables() bool {
	return c.setup.nftables || c.setup.marked || c.column.needs&flushing != 0
}

func allSetups() []setup { return slices.Concat(setups, markedSetups(), busySetups) }

func columns() (list []column) {
	for _, c := range chores {
		list = append(list, column{c.name, c.needs, c.run})
	}
	for _, d := range disturbances {
		list = append(list, column{d.name, realServers | ownMachines | tcp, d.run})
	}
	return list
}

// tableCells has no cell for a set-up that lacks what a column needs.
func tableCells() (cells []cell) {
	for _, c := range columns() {
		for _, s := range allSetups() {
			if c.needs&s.lacks == 0 {
				cells = append(cells, cell{s, c, slices.Contains(strings.Fields(s.sample), c.name)})
			}
		}
	}
	return cells
}

// selectCells returns the cells that the flags ask for.
func selectCells() (cells []cell, _ error) {
	wanted, err := regexp.Compile(*pattern)
	if err != nil {
		return nil, err
	}
	var nth, parts, seen int
	if _, err := fmt.Sscanf(*part, "%d/%d", &nth, &parts); err != nil || nth < 1 || nth > parts {
		return nil, fmt.Errorf("-part %s: write it like 2/3", *part)
	}
	for _, s := range allSetups() {
		for name := range strings.FieldsSeq(s.sample) {
			if !slices.ContainsFunc(columns(), func(c column) bool { return c.name == name && c.needs&s.lacks == 0 }) {
				return nil, fmt.Errorf("the set-up %s has no chore %q", s.name, name)
			}
		}
	}
	for _, c := range slices.Concat(tableCells(), handmadeCells(), managedCells(), historyCells(), lastingCells(), busyCells()) {
		sampled := *pattern == "sample" && c.inCI
		if !sampled && !wanted.MatchString(c.String()) {
			continue
		}
		if seen%parts == nth-1 {
			cells = append(cells, c)
		}
		seen++
	}
	if len(cells) == 0 {
		return nil, fmt.Errorf("no cell matches %q", *pattern)
	}
	return cells, nil
}

var cells []cell

func TestMain(m *testing.M) {
	lab.MaybeInit()
	flag.Parse()
	suite := lab.Suite{Prepare: buildBinary}
	if *pattern == "" {
		suite.Rest = "make test-ordinary" // without -cells or -run, no cell runs
	}
	// The lab's own -run has each part of a name between ^ and $.
	run := strings.ReplaceAll(flag.Lookup("test.run").Value.String(), "$/^", "/")
	_, requested, _ := strings.Cut(run, "Ordinary/")
	*pattern = cmp.Or(*pattern, requested, "sample")
	var err error
	if cells, err = selectCells(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	for _, c := range cells {
		name := "TestOrdinary/" + c.String()
		suite.Subtests = append(suite.Subtests, name)
		if c.setup.busy {
			suite.Long = append(suite.Long, name)
		}
		if c.needsNftables() {
			suite.Nftables = append(suite.Nftables, name)
		}
		if farm.Binary() == "" && slices.Contains(knownFailures, c.String()) {
			suite.Failing = append(suite.Failing, name)
		}
	}
	suite.Main(m)
}

func buildBinary(dir string) error {
	fmt.Println("cells:", len(cells))
	return farm.Build(dir)
}

func TestOrdinary(t *testing.T) {
	for _, c := range cells {
		t.Run(c.String(), func(t *testing.T) { c.column.run(t, c.setup) })
	}
}

// A director of such a small farm stays within these megabytes.
const (
	mostMemory = 30
	mostGrowth = 10
)

// memoryLimit returns the megabytes that a director may have after a chore.
func (f *testFarm) memoryLimit(before int) int {
	if f.busy && len(f.directors) > 1 {
		return mostMemory + busyMemory
	}
	return min(mostMemory, before+mostGrowth)
}

func (c chore) run(t *testing.T, s setup) {
	f := newFarm(t, s, c.prepare)
	f.startAll()
	f.resting = f.client.Rest(10, hostPort(f.vip, restPort))
	load := f.client.Load(f.url(f.vip), lab.Every(f.pace))
	expectOthersServed := f.startOtherClients()
	expectHTTPSServed := f.startHTTPSClient()
	time.Sleep(time.Second)
	f.beforeChore()
	memory := f.megabytes()

	c.do(f)
	time.Sleep(3 * time.Second)
	f.expectCleanStatus()

	f.expectLoss(load.Stop(), f.outage)
	expectOthersServed()
	expectHTTPSServed()
	if f.busy {
		f.expectSiteServed()
		if f.readsList == nil { // otherwise the standby waits for the list, for which the lab is too slow
			f.expectStandbysComplete()
		}
	}
	if f.ftp {
		if _, err := f.visitor(f.client)(); err != nil {
			t.Errorf("a new FTP user: %v", err)
		}
	}
	if broken, all := f.resting.Broken(); broken > 0 {
		t.Errorf("%d of %d resting connections broke", broken, all)
	}
	if holders := f.holders(f.vip); !slices.Equal(holders, f.active) {
		t.Errorf("the VIP is on %v, want %v", holders, f.active)
	}
	if now := f.megabytes(); now > f.memoryLimit(memory) {
		t.Errorf("a director has %d MB, and had %d", now, memory)
	}
}

// expectLoss wants clients to be served, with all failures within so much time.
func (f *testFarm) expectLoss(r lab.Report, outage time.Duration) {
	f.t.Helper()
	f.t.Log(r)
	n := len(r.Failed)
	if r.OK == 0 || r.Outage.Open || n > 0 && r.Failed[n-1].Time.Sub(r.Failed[0].Time) >= outage {
		f.t.Errorf("%d of %d requests failed; the manual allows failures for %v", n, r.Sent, outage)
	}
}
