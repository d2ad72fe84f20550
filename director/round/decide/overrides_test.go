package decide

import (
	"strings"
	"testing"
)

// combinations returns each choice of one text from each list.
func combinations(lists ...[]string) (all []string) {
	if len(lists) == 0 {
		return []string{""}
	}
	for _, rest := range combinations(lists[1:]...) {
		for _, text := range lists[0] {
			all = append(all, text+" "+rest)
		}
	}
	return all
}

// An override takes the clients of its own real server, whatever the kernel has, and changes no other real server.
func TestOverridesInEachState(t *testing.T) {
	states := combinations(
		[]string{"new", "up", "down"},
		[]string{"", "kernel=0", "kernel=2", "kernel=2 busy", "kernel=0 busy adopted=0", "kernel=2 busy adopted=2"},
	)
	first, second := server(1).Real, server(2).Real
	for _, settings := range []string{"", "not-quiescent"} {
		for _, reals := range combinations(states, []string{"OVERRIDE,"}, states, []string{", fallback"}) {
			with := func(override string) *Service {
				return newFarm(t, settings, strings.Replace(reals, "OVERRIDE", override, 1)).decide()
			}
			free, drained, disabled := with("").Entry.Reals, with("drained").Entry.Reals, with("disabled").Entry.Reals
			if got := drained[first].Weight; got != 0 {
				t.Errorf("%s: %s: the drained server has weight %d, want 0", settings, reals, got)
			}
			if _, stays := disabled[first]; stays {
				t.Errorf("%s: %s: the disabled server is in the table", settings, reals)
			}
			want, wanted := free[second] // otherwise it may stay as a stand-in
			if wanted && (drained[second] != want || disabled[second] != want) {
				t.Errorf("%s: %s: the other server is %v and %v, want %v", settings, reals, drained[second], disabled[second], want)
			}
		}
	}
}
