// Command conditions shows which conditions no unit test holds. It takes a seeded sample of the operands of && and ||,
// removes one at a time, and runs the unit tests. It changes no file. `make test-conditions` runs it.
//
//	go run ./test/conditions ./director/override
//	go run ./test/conditions -since main ./director/...
//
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
)

type options struct {
	dir      string // the module's root
	patterns []string
	since    string
	sample   int
	seed     uint64
}

func main() {
	o := options{dir: "."}
	flag.StringVar(&o.since, "since", "", "take only the lines that have changed since this `commit`")
	flag.IntVar(&o.sample, "sample", 30, "the `number` of operands")
	flag.Uint64Var(&o.seed, "seed", 1, "chooses the operands")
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
	tests, err := m.newTests(ctx)
	if err != nil {
		return err
	}
	order := rand.New(rand.NewPCG(o.seed, 0)).Perm(len(all))
	sample := order[:min(o.sample, len(all))]
	missed := 0
	for _, i := range sample {
		held, err := tests.hold(ctx, all[i])
		if err != nil {
			return err
		}
		if !held {
			missed++
			fmt.Fprintln(out, all[i])
		}
	}
	fmt.Fprintf(out, "the unit tests miss %d of %d, sampled from %d operands with seed %d\n",
		missed, len(sample), len(all), o.seed)
	return nil
}
