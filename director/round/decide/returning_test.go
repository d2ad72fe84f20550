package decide

import "testing"

func TestReturningServers(t *testing.T) {
	for _, c := range []struct{ name, settings, reals, want string }{
		{"after a disable", "", "up back, up kernel=5", "- returning, 5"},
		{"it keeps its connections", "not-quiescent", "up back kernel=0 busy, up kernel=5", "0 returning, 5"},
		{"a weight is not taken back", "", "up back kernel=5, up kernel=5", "5, 5"},
		{"it follows rise", "", "down back, up kernel=5", "0 down, 5"},
		{"old verdicts of other directors", "", "down only-here back, up kernel=5", "- returning, 5"},
		{"a backup that isn't needed", "", "up kernel=5, up backup back", "5, 0 pooled"},
		{"sticky sessions", "persistent", "up back kernel=0, up kernel=5", "0 returning, 5"},

		{"nothing else would serve", "", "up back, down", "5, 0 down"},
		{"all return together", "", "up back, up back", "5, 5"},
		{"the other one refuses", "", "up back, up resets kernel=5", "5, 0 suspended"},
		{"the fallback would begin", "", "up back, up drained kernel=5, fallback", "5, 0 overridden, -"},
		{"it would begin for min_up", "min-up-2", "up back, up kernel=5, fallback", "5, 5, -"},
		{"the fallback serves already", "", "up back, fallback kernel=5", "- returning, 5 fallback"},
		{"a backup would begin", "", "up back, up backup kernel=0", "5, 0 pooled"},
		{"a backup serves already", "", "up back, up backup kernel=5", "- returning, 5"},
		{"one writer", "exclusive", "up back writer, up", "5, - reserve"},
		{"its clients would be refused", "sh", "up back kernel=0, up kernel=5", "5, 5"},
		{"they go elsewhere", "sh hash-fallback", "up back kernel=0, up kernel=5", "0 returning, 5"},
		{"it has no bucket yet", "sh", "up back, up kernel=5", "- returning, 5"},
	} {
		t.Run(c.name, func(t *testing.T) { newFarm(t, c.settings, c.reals).expect(t, c.want) })
	}
}
