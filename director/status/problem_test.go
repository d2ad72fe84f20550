package status

import "testing"

// At a start, each of thousands of real servers has this problem.
func TestEmptyCureNeedsNoMemory(t *testing.T) {
	p := Problem{Code: "real_unknown", Virtual: "web", Real: "192.0.2.1:80"}
	if n := testing.AllocsPerRun(100, func() { kindOf(p.Code).cureFor(p, "ipvsd.toml") }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
