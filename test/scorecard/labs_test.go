package scorecard

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// runsLine begins the line in which a lab prints the outcomes of its runs, by the cell's name.
// In qemu, it can write no file.
const runsLine = "outcomes of the runs: "

// labs start kernels with a virtual clock, in which this test binary plays cells.
type labs struct {
	dir   string
	clock string
	free  chan struct{} // has an element for each lab that runs
}

// play boots a lab, and returns the outcomes of each cell's runs.
func (l labs) play(ctx context.Context, cells []cell, rounds int) (runs map[string][]outcome, _ error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, c := range cells {
		names = append(names, regexp.QuoteMeta(c.name))
	}
	var stdout, stderr bytes.Buffer // two goroutines write them
	status, err := lab.Exec(ctx, lab.Job{
		Argv: []string{
			exe, "-test.run=^TestScorecard$", fmt.Sprint("-test.v=", *logs),
			"-cells=^(" + strings.Join(names, "|") + ")$", fmt.Sprint("-rounds=", rounds),
		},
		Env:      append(os.Environ(), "GUEST_PACKAGES=keepalived"), // for qemu
		Nftables: cells[0].setup.needsNftables(),
		Clock:    l.clock,
		Limit:    time.Duration(rounds) * 20 * time.Minute,
		Stdout:   &stdout,
		Stderr:   &stderr,
	})
	if err != nil || status != 0 {
		return nil, fmt.Errorf("play %s: exit status %d, %v\n%s%s", cells[0].setup.name, status, err, &stdout, &stderr)
	}
	if *logs {
		fmt.Print(&stdout, &stderr)
	}
	_, data, _ := strings.Cut(stdout.String(), runsLine)
	err = json.NewDecoder(strings.NewReader(data)).Decode(&runs)
	return runs, err
}

// playInside is the part of labs.play that runs in the lab.
func playInside(t *testing.T, cells []cell) {
	runs := map[string][]outcome{}
	withRetry := cells[0].setup.has(retry) && hasRetry(farm.Binary(), cells[0].setup) // all cells have the same farm
	for _, c := range cells {
		for i := range c.moments() * *rounds {
			t.Run(c.name, func(t *testing.T) {
				var o outcome
				if c.setup.isCluster() {
					o = playGray(t, c)
				} else {
					o = playOnce(t, c, i, withRetry)
				}
				t.Logf("outcome: %+v", o)
				runs[c.name] = append(runs[c.name], o)
			})
		}
	}
	data, err := json.Marshal(runs)
	must(t, err)
	fmt.Printf("%s%s\n", runsLine, data)
}
