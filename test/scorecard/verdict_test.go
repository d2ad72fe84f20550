package scorecard

import (
	"errors"
	"strings"
	"testing"
)

func TestVerdict(t *testing.T) {
	by := func(who string, failed, slow, unweighted float64) entry {
		return entry{who: who, score: score{Failed: failed, Slow: slow, Unweighted: unweighted}}
	}
	scored := func(failed, slow, unweighted float64) outcome {
		return outcome{score: by("", failed, slow, unweighted).score}
	}
	releases := []entry{by("0.9", 10, 0, 8), by("0.10", 30, 0, 1)}
	trade := append([]entry{by(accepted, 40, 0, 0)}, releases...)
	for _, tt := range []struct {
		name    string
		mine    outcome
		entries []entry
		want    string // how the verdict begins
	}{
		{"as good as the best", scored(10, 0, 8), releases, ""},
		{"within the noise", scored(18, 0, 8), releases, ""},
		{"beyond the noise", scored(19, 0, 8), releases, "failed: 19.0, but 0.9 has 10.0"},
		{"the newest release isn't the best", scored(30, 0, 1), releases, "failed: 30.0, but 0.9 has"},
		{"slow instead of failed", scored(0, 10, 8), releases, ""},
		{"many more are slow", scored(0, 30, 8), releases, "failed or slow: 30.0"},
		{"failed instead of slow", scored(10, 0, 0), []entry{by("0.9", 0, 10, 0)}, "failed: 10.0"},
		{"longer without weight", scored(10, 0, 20), releases, "without weight: 20.0, but 0.9 has 8.0"},
		{"longer without weight, but far fewer failed", scored(2, 0, 20), releases, ""},
		{"a rival is better", scored(10, 0, 8), append([]entry{by(keepalived, 0, 0, 0)}, releases...), ""},
		{"an accepted trade", scored(45, 0, 1), trade, ""},
		{"beyond an accepted trade", scored(70, 0, 1), trade, "failed: 70.0, but accepted has 40.0"},
		{"a trade excuses no other figure", scored(40, 0, 9), trade, "without weight: 9.0, but 0.10 has 1.0"},
		{"a trade sets no stricter bar", scored(10, 0, 8), trade, ""},
		{"the director was rejected", outcome{Rejected: 1}, releases, "a firewall limit"},
		{"a client was refused in spite of --retry", outcome{Unaccepted: 1}, releases, "1 requests failed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := verdict(cell{setup: mustParseSetup("dr rr 50 10 quick")}, tt.mine, tt.entries)
			if !strings.HasPrefix(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestStickyVerdict(t *testing.T) {
	entries := []entry{{who: "0.12", score: score{Failed: 50, Moved: 4}}, {who: keepalived, score: score{Failed: 60}}}
	for _, tt := range []struct {
		name  string
		story string
		mine  outcome
		want  string // how the verdict begins
	}{
		{"half of keepalived", "killed", outcome{score: score{Failed: 30, Moved: 8}}, ""},
		{"more than half", "killed", outcome{score: score{Failed: 31}}, "failed: 31.0, more than half"},
		{"a restart has no such goal", "restart5", outcome{score: score{Failed: 31}}, ""},
		{"more users move", "restart5", outcome{score: score{Moved: 9}}, "users moved: 9.0, but 0.12 has 4.0"},
		{"a drain moves a user", "drain", outcome{score: score{Moved: 1}, Bystanders: 1}, "1 sticky users"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := verdict(cell{setup: mustParseSetup("dr rr 25 10 quick sticky"), story: stories[tt.story]}, tt.mine, entries)
			if !strings.HasPrefix(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestBusyVerdict(t *testing.T) {
	c := cell{setup: mustParseSetup("dr wrr 1500 10 busy")}
	entries := []entry{{who: keepalived, score: score{Failed: 1000, Broken: 700}}}
	for mine, want := range map[score]string{
		{Failed: 100, Broken: 800}: "",
		{Failed: 101}:              "failed: 101.0, more than a tenth of keepalived's 1000.0",
	} {
		if got := verdict(c, outcome{score: mine}, entries); got != want {
			t.Errorf("%+v: got %q, want %q", mine, got, want)
		}
	}
}

func TestMarkMustCostNothing(t *testing.T) {
	c := cell{name: "dr rr 50 10 quick mark dead", setup: mustParseSetup("dr rr 50 10 quick mark")}
	s := stored{entries: []entry{
		{cell: "dr rr 50 10 quick dead", who: "0.13", score: score{Failed: 2}},
		{cell: c.name, who: "0.14", score: score{Failed: 50}},
	}}
	const want = "failed: 50.0, but 0.13 without mark has 2.0"
	if got := verdict(c, outcome{score: score{Failed: 50}}, s.bars(c)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestGrayVerdict(t *testing.T) {
	release := []entry{{who: "0.10", score: score{Failed: 10, Moves: 1}}}
	scored := func(failed, broken, moves float64) outcome {
		return outcome{score: score{Failed: failed, Broken: broken, Moves: moves}}
	}
	violated := func(story string, problems ...string) (o outcome) {
		violation{errors.New("violated"), problems}.addTo(&o, grayStories[story])
		return combine([]outcome{o, {}})
	}
	for _, tt := range []struct {
		name  string
		story string
		mine  outcome
		want  string // how the verdict begins
	}{
		{"as good as the release", "deaf", scored(10, 0, 1), ""},
		{"more failed", "deaf", scored(25, 0, 1), "failed: 25.0"},
		{"a broken connection", "deaf", scored(10, 1, 1), "broken: 1.0"},
		{"more moves", "deaf", scored(10, 0, 3), "moves: 3.0"},
		{"more moves, but far fewer failed", "deaf", scored(2, 0, 3), ""},
		{"within the noise of random loss", "loss30", scored(25, 1, 3), ""},
		{"beyond the noise of random loss", "loss30", scored(31, 0, 1), "failed: 31.0"},
		{"only a warning", "deaf", violated("deaf", "warning"), "violated"},
		{"only a warning, as is known", "loss60", violated("loss60", "warning"), ""},
		{"not even a warning", "loss60", violated("loss60"), "violated"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := verdict(cell{setup: mustParseSetup("dr rr 4 2 quick pair"), gray: grayStories[tt.story]}, tt.mine, release)
			if !strings.HasPrefix(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestSelectCells(t *testing.T) {
	for _, pattern := range []string{"no such cell", "("} {
		if cells, err := selectCells(pattern); err == nil {
			t.Errorf("%q: got %d cells, want an error", pattern, len(cells))
		}
	}
}
