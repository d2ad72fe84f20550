package decide

import (
	"testing"

	"github.com/ipvsd/ipvsd/checker"
)

// The first database keeps its clients, because no other one is expected to admit the director.
func TestRejectingDatabaseServes(t *testing.T) {
	const restart = "kernel=0 adopted=0, kernel=5 adopted=5 > "
	for _, c := range []struct{ name, rounds, want string }{
		{"the other has no verdict", "admits, admits > rejects, adopted=5", "5, 5 no-verdict"},
		{"the other was removed by hand", "admits, admits > rejects, admits hand-removed=5", "5, - manual"},
		{"restart, the other is down", restart + "rejects, down", "5, 0 down"},
		{"restart, the other has not said", restart + "rejects, up", "5, 5"},
	} {
		t.Run(c.name, func(t *testing.T) { decideDatabases(t, "", c.rounds).expect(t, c.want) })
	}
	t.Run("restart, the unchecked one is no database", func(t *testing.T) {
		f := decideDatabases(t, "", "rejects kernel=0, kernel=5 adopted=5, down")
		f.v.Reals[1].Check.Type = checker.HTTP
		f.expect(t, "5, 5 no-verdict, 0 down")
	})
}

func TestRejectingStandIns(t *testing.T) {
	for rounds, want := range map[string]int{
		"admits, admits > rejects, admits drained":                 1,
		"admits, admits > up, admits drained":                      0,
		"admits, admits > rejects, up drained":                     0,
		"admits, admits > rejects, admits weight=0":                0,
		"rejects, admits drained":                                  0, // it never admitted the director
		"admits, admits, admits > rejects, admits drained, admits": 0, // it has no weight
	} {
		f := decideDatabases(t, "", rounds)
		f.decide()
		if got := f.RejectingStandIns(f.v); len(got) != want {
			t.Errorf("%s: got %v, want %d", rounds, got, want)
		}
	}
}
