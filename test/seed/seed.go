// Package seed reads the environment variable SEED, which chooses the cases of all tests that generate theirs.
package seed

import (
	"fmt"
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
