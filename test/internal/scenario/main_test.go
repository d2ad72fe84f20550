package scenario

import (
	"strings"
	"testing"
)

func TestIsSweep(t *testing.T) {
	for line, want := range map[string]bool{
		"go test ./...":                              true,
		"go test -count=1 ./test/...":                true,
		"go test github.com/ipvsd/ipvsd/...":         true,
		"go test":                                    false,
		"go test -v ./test/scenario/cluster":         false,
		"go test ./test/scenario/...":                false,
		"go test ./cluster/... ./test/scenario/sync": false,
	} {
		if got := isSweep(strings.Fields(line)); got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}
