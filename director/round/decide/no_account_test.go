package decide

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
)

// decideDatabases takes the real servers of one round after another, separated by ">". It returns the farm of the last one.
func decideDatabases(t *testing.T, settings, rounds string) *farm {
	var last Decision
	var f *farm
	for reals := range strings.SplitSeq(rounds, ">") {
		if f != nil {
			f.decide()
			last = f.Last
		}
		f = newFarm(t, settings, reals)
		f.Last = last
		for _, r := range f.v.Reals {
			r.Check.Type = checker.MySQL
		}
	}
	return f
}

// Before each case, all databases admitted the director.
func TestDatabaseWithoutAccount(t *testing.T) {
	for _, c := range []struct{ settings, reals, want string }{
		{"", "rejects, admits", "0 no-account, 5"},
		{"", "rejects, rejects", "5, 5"},
		{"", "rejects, up", "5, 5"}, // by another type of check
		{"", "rejects, down", "5, 0 down"},
		{"", "rejects, admits drained", "5, 0 overridden"},
		{"", "rejects, admits weight=0", "5, 0"},
		{"", "rejects, admits agent=0", "5, 0 pooled"},
		{"", "rejects, admits resets", "5, 0 suspended"},
		{"", "rejects, admits hand=0", "5, 0 manual"},
		{"", "rejects drained, admits", "0 overridden, 5"},

		{"", "rejects, admits backup", "5, 0 pooled"},
		{"", "down, rejects backup, admits backup", "0 down, 0 no-account, 5"},
		{"min-up-2", "rejects, admits backup", "5, 5"},
		{"min-up-2", "rejects, admits, admits backup", "0 no-account, 5, 0 pooled"},
		{"min-up-2", "rejects, admits, fallback", "0 no-account, 5, -"},
		{"exclusive", "rejects writer kernel=5, admits", "5, - reserve"},

		{"not-quiescent", "rejects, admits", "0 no-account, 5"},
		{"persistent", "rejects, admits", "0 no-account, 5"},
		{"sh", "rejects, admits", "0 no-account, 5"},
		{"dh", "rejects kernel=5 busy, admits", "- no-account, 5"},
		{"sh hash-fallback", "rejects, admits", "0 no-account, 5"},

		{"", "rejects, new", "5, 0 no-verdict"},
	} {
		t.Run(c.settings+" "+c.reals, func(t *testing.T) {
			before := strings.NewReplacer("rejects", "admits", "down", "admits", " up", " admits", "new", "admits").Replace(c.reals)
			f := decideDatabases(t, c.settings, before+">"+c.reals)
			f.expect(t, c.want)
			if service := f.Last.Of(web).Entry.Service; service.Scheduler == "sh" && service.RefusesClients() {
				t.Error("the kernel would refuse the clients of the server with weight 0")
			}
		})
	}
}

func TestDatabasesThatDisagree(t *testing.T) {
	const restart = "kernel=0 adopted=0, kernel=5 adopted=5 > "
	for _, c := range []struct{ name, settings, rounds, want string }{
		{"they never agreed", "", "rejects, admits", "5, 5"},
		{"an empty one admits", "", "rejects, rejects, rejects > rejects, rejects, down > rejects, rejects, admits", "5, 5, 5"},
		{"it has its verdict first", "", "new, admits > rejects, admits", "5, 5"},
		{"it was up alone", "", "down, admits > rejects, admits", "5, 5"},
		{"all accounts were dropped", "", "admits, admits > rejects, rejects > rejects, admits", "5, 5"},
		{"all accounts were created", "", "rejects, rejects > admits, admits > rejects, admits", "0 no-account, 5"},
		{"most were rebuilt", "", "admits, admits, admits > down, down, admits > rejects, rejects, admits", "0 no-account, 0 no-account, 5"},
		{"a rebuilt one is added", "", "admits, admits > admits, admits, rejects", "5, 5, 0 no-account"},
		{"the good one restarts", "", "admits, admits > rejects, down > rejects, admits", "0 no-account, 5"},
		{"another tier agreed", "", "admits, rejects backup, admits backup > down, rejects backup, admits backup", "0 down, 5, 5"},

		{"restart, unchecked", "", restart + "rejects, adopted=5", "0 no-account, 5 no-verdict"},
		{"restart, checked", "", restart + "adopted=0, admits > rejects, admits", "0 no-account, 5"},
		{"restart with dh", "dh", "new, kernel=5 adopted=5 > rejects, admits", "- no-account, 5"},
		{"restart, both reject", "", restart + "rejects, rejects > rejects, admits", "5, 5"},
		{"restart, it was down", "", restart + "down, admits > rejects, admits", "5, 5"},
		{"restart, it was drained", "", "kernel=0 drained, kernel=5 adopted=5 > rejects, admits", "5, 5"},
		{"restart, it served", "", "rejects kernel=5, admits kernel=5", "5, 5"},
		{"restart, it is new", "", "rejects, admits kernel=5", "5, 5"},
		{"restart, only the third was out", "", "rejects kernel=5, admits kernel=5, rejects kernel=0", "5, 5, 0 no-account"},
		{"restart, none served", "", "rejects kernel=0, admits kernel=0", "5, 5"},
		{
			"restart, idle backups", "", "admits kernel=5, rejects backup kernel=0, admits backup kernel=0 > down, rejects backup, admits backup",
			"0 down, 5, 5",
		},
	} {
		t.Run(c.name, func(t *testing.T) { decideDatabases(t, c.settings, c.rounds).expect(t, c.want) })
	}
}

func TestFurtherMySQLCheckAfterRestart(t *testing.T) {
	f := newFarm(t, "", "rejects kernel=0, kernel=5 adopted=5")
	for i := range f.v.Reals {
		f.v.Reals[i].Further = []config.Check{{Spec: checker.Spec{Type: checker.MySQL}}}
	}
	f.expect(t, "0 no-account, 5 no-verdict")
}
