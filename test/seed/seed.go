// Package seed reads the environment variable SEED, which chooses the cases of all tests that generate theirs.
package seed

import (
	"flag"
	"fmt"
	"iter"
	"os"
	"strconv"
)

// Or returns SEED, or fallback if SEED is unset or empty. It panics if SEED is not a number.
//
// Call it while a test runs. The cache of go test doesn't notice variables that are read before m.Run.
func Or(fallback uint64) uint64 {
	text := os.Getenv("SEED")
	if text == "" {
		return fallback
	}
	// With 63 bits, the seed fits an int64, and a range of seeds that begins with it can't overflow.
	seed, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		panic(fmt.Sprintf("SEED=%s: want a whole number from 0 to 2^63-1", text))
	}
	return seed
}

// Series returns n consecutive seeds. They begin with SEED, or else with 0.
func Series(n int) iter.Seq[uint64] {
	first := Or(0)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

// Flag defines a flag for a seed. The returned function gives its value, or [Or] if the command line lacks the flag.
func Flag(name string, fallback uint64, usage string) func() uint64 {
	value := flag.Uint64(name, fallback, usage)
	return func() uint64 {
		if isGiven(name) {
			return *value
		}
		return Or(fallback)
	}
}

// Rapid sets the seed for the next call of rapid.Check, which would otherwise try other cases in each run.
// -rapid.seed and RAPID_SEED take precedence; -rapid.seed=0 chooses random cases.
func Rapid(fallback uint64) {
	f := flag.Lookup("rapid.seed")
	if !isGiven(f.Name) && f.DefValue == "0" { // RAPID_SEED changes the default
		_ = f.Value.Set(fmt.Sprint(max(Or(fallback), 1))) // 0 would mean random
	}
}

func isGiven(name string) (given bool) {
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}
