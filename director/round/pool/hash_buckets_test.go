package pool_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/round/pool"
	"github.com/ipvsd/ipvsd/test/seed"
)

func kernelWeights(scheduler string, servers []pool.Server) (list []uint32) {
	rules := pool.Rules{Scheduler: scheduler, Quiescent: true}
	for _, a := range pool.Decide(rules, servers, pool.History{}, time.Time{}).Assignments {
		list = append(list, a.Weight)
	}
	return list
}

func TestHashWeights(t *testing.T) {
	for _, tt := range []struct {
		name, scheduler, servers string
		want                     []uint32
	}{
		{"weights that work stay", "sh", "up 10, up 10, up 10", []uint32{10, 10, 10}},
		{"too large", "sh", "up 100, up 200, up 300", []uint32{43, 85, 128}},
		{"the second pass is incomplete", "sh", "up 100, up 100", []uint32{1, 1}},
		{"nearly equal", "sh", "up 997, up 1009, up 1003", []uint32{1, 1, 1}},
		{"equal, and one is down", "sh", "down 200, up 200, up 200 barred, up 200", []uint32{0, 1, 0, 1}},
		{"unequal, and one is down", "sh", "down 100, up 200, up 400", []uint32{0, 85, 170}},
		{"weight 0 stays", "sh", "up 0, up 300, up 300", []uint32{0, 1, 1}},
		{"an agent", "sh", "up 200 50%, up 200", []uint32{85, 171}},
		{"an agent drains", "sh", "up 200 0%, up 200, up 200", []uint32{0, 1, 1}},
		{"restart", "sh", "held1 200, held2 200", []uint32{1, 2}},
		{"upgrade", "sh", "up 100, held100 100, held0 100", []uint32{1, 1, 0}},
		{"dh ignores weights", "dh", "up 100, up 300", []uint32{100, 300}},
		{"mh reduces them itself", "mh", "up 100, up 201, up 1000", []uint32{100, 201, 1000}},
		{"but not enough", "mh", strings.Repeat("up 100, ", 99) + "up 101", slices.Repeat([]uint32{1}, 100)},
		{"no hash table", "wlc", "up 100, up 300", []uint32{100, 300}},
	} {
		if got := kernelWeights(tt.scheduler, parse(t, tt.servers)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

// TestEveryServerGetsBuckets fills the table as sh does. Up to 256 real servers each get
// a bucket, and up to 8 get their share.
func TestEveryServerGetsBuckets(t *testing.T) {
	seed.Rapid(1)
	rapid.Check(t, func(t *rapid.T) {
		most := rapid.SampledFrom([]int{8, 256}).Draw(t, "most")
		heaviest := rapid.SampledFrom([]uint32{10, 200, 65535}).Draw(t, "heaviest")
		var servers []pool.Server
		var total float64
		for _, w := range rapid.SliceOfN(rapid.Uint32Range(1, heaviest), 1, most).Draw(t, "weights") {
			servers = append(servers, pool.Server{Weight: w, State: checker.Up, Percent: 100})
			total += float64(w)
		}
		weights := kernelWeights("sh", servers)
		got := make([]int, len(weights))
		for i, left := 0, 256; left > 0; i = (i + 1) % len(got) {
			n := min(int(max(weights[i], 1)), left)
			got[i], left = got[i]+n, left-n
		}
		for i, s := range servers {
			share := 256 * float64(s.Weight) / total
			if weights[i] == 0 || got[i] == 0 || len(servers) <= 8 && math.Abs(float64(got[i])-share) > max(share/6, 7) {
				t.Fatalf("weights %v: server %d has %d buckets, want %.1f", weights, i, got[i], share)
			}
		}
	})
}
