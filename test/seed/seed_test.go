package seed

import (
	"flag"
	"slices"
	"testing"
)

func TestOr(t *testing.T) {
	for text, want := range map[string]uint64{"": 7, "0": 0, "57": 57} {
		t.Setenv("SEED", text)
		if got := Or(7); got != want {
			t.Errorf("SEED=%s: got %d, want %d", text, got, want)
		}
	}
}

func TestBadSeed(t *testing.T) {
	for _, text := range []string{"x", "-1", "1.5", "9223372036854775808"} {
		t.Run(text, func(t *testing.T) {
			t.Setenv("SEED", text)
			defer func() { _ = recover() }()
			t.Errorf("got %d, want a panic", Or(7))
		})
	}
}

func TestSeries(t *testing.T) {
	for text, want := range map[string][]uint64{"": {0, 1, 2}, "57": {57, 58, 59}} {
		t.Setenv("SEED", text)
		if got := slices.Collect(Series(3)); !slices.Equal(got, want) {
			t.Errorf("SEED=%s: got %v, want %v", text, got, want)
		}
	}
}

func TestFlags(t *testing.T) {
	defer func(old *flag.FlagSet) { flag.CommandLine = old }(flag.CommandLine)
	for _, c := range []struct {
		name, seed          string
		args                []string
		rapidDefault        uint64
		wantFlag, wantRapid uint64
	}{
		{"nothing", "", nil, 0, 7, 7},
		{"SEED", "57", nil, 0, 57, 57},
		{"SEED=0", "0", nil, 0, 0, 1},
		{"flags", "57", []string{"-first=0", "-rapid.seed=0"}, 0, 0, 0},
		{"RAPID_SEED", "57", nil, 3, 57, 3},
	} {
		t.Setenv("SEED", c.seed)
		flag.CommandLine = flag.NewFlagSet(c.name, flag.ContinueOnError)
		first := Flag("first", 7, "")
		rapid := flag.Uint64("rapid.seed", c.rapidDefault, "")
		if err := flag.CommandLine.Parse(c.args); err != nil {
			t.Fatal(err)
		}
		if got := first(); got != c.wantFlag {
			t.Errorf("%s: the flag gives %d, want %d", c.name, got, c.wantFlag)
		}
		if Rapid(7); *rapid != c.wantRapid {
			t.Errorf("%s: rapid gets %d, want %d", c.name, *rapid, c.wantRapid)
		}
	}
}
