package marks

import (
	"errors"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestKeeperComparesOnlyAfterAChange(t *testing.T) {
	one, other := []Rule{{Service: table.ByMark(table.IPv4, 7)}}, []Rule{{Service: table.ByMark(table.IPv4, 8)}}
	k := NewKeeper()
	for _, step := range []struct {
		name       string
		generation uint32
		rules      []Rule
		differs    bool
		err        error
		compares   bool
	}{
		{"the first call", 1, one, true, nil, true},
		{"after its own change", 2, one, false, nil, true},
		{"idle", 2, one, false, nil, false},
		{"another program has changed its own table", 3, one, false, nil, true},
		{"idle again", 3, one, false, nil, false},
		{"other rules, which the kernel refuses", 3, other, false, errors.New("no memory"), true},
		{"after that error", 3, other, true, nil, true},
		{"another program has removed the rules", 5, other, true, nil, true},
		{"an unknown generation", 0, other, false, nil, true},
		{"still unknown", 0, other, false, nil, true},
	} {
		compared := false
		k.generation = func() uint32 { return step.generation }
		k.apply = func([]Rule) (bool, error) {
			compared = true
			return step.differs, step.err
		}
		if changed, err := k.Apply(step.rules); changed != step.differs || err != step.err {
			t.Errorf("%s: got %t, %v, want %t, %v", step.name, changed, err, step.differs, step.err)
		}
		if compared != step.compares {
			t.Errorf("%s: compared the rules: %t, want %t", step.name, compared, step.compares)
		}
	}
}
