// Command conditions shows which conditions no unit test holds. It takes a seeded sample of the operands of && and ||,
// removes one at a time, and runs the unit tests. It changes no file. `make test-conditions` runs it.
//
//	go run ./test/conditions ./director/...
//	go run ./test/conditions -since main ./director/override
//
// It takes only the lines that are new, by default since the last release.
// Some operands only save time, so a missed one is no failure.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/builds"
)

type options struct {
	dir      string // the module's root
	patterns []string
	since    string
	sample   int
	seed     uint64
	timeout  time.Duration
}

func main() {
	o := options{dir: "."}
	flag.StringVar(&o.since, "since", builds.Previous(), "take only the lines that have changed since this `commit`")
	flag.IntVar(&o.sample, "sample", 30, "the `number` of operands")
	flag.Uint64Var(&o.seed, "seed", 1, "chooses the operands")
	flag.DurationVar(&o.timeout, "timeout", 3*time.Minute, "the longest `time` for the tests of one package")
	flag.Parse()
	o.patterns = flag.Args()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Stdout, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "conditions:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, o options) error {
	if o.sample < 1 {
		return fmt.Errorf("-sample is %d, and must be at least 1", o.sample)
	}
	m := module{dir: o.dir}
	all, err := m.operands(ctx, o.patterns, o.since)
	if err != nil {
		return err
	}
	tests, err := m.newTests(ctx, o.timeout)
	if err != nil {
		return err
	}
	order := rand.New(rand.NewPCG(o.seed, 0)).Perm(len(all))
	sample := order[:min(o.sample, len(all))]
	misses := 0
	for _, i := range sample {
		verdict, err := tests.without(ctx, all[i])
		if err != nil {
			return err
		}
		if verdict != held {
			misses++
		}
		switch verdict {
		case missed:
			fmt.Fprintln(out, all[i])
		case unfinished:
			fmt.Fprintln(out, all[i], "(the tests didn't finish)")
		}
	}
	fmt.Fprintf(out, "the unit tests miss %d of %d, sampled from %d operands with seed %d\n",
		misses, len(sample), len(all), o.seed)
	return nil
}
