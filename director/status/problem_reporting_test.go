package status

import "testing"

func TestRowsForKindsHaveKnownCodes(t *testing.T) {
	for p := range reportedOtherwise {
		if kindOf(p.code).Severity == "" {
			t.Errorf("%s has no row with a severity", p.code)
		}
	}
}
