package status

import "testing"

func TestFailureNamesAnotherTarget(t *testing.T) {
	for target, want := range map[string]string{
		"192.0.2.11:80":   "timeout",
		"192.0.2.11:0":    "timeout",
		"192.0.2.11:8080": "timeout (check of 192.0.2.11:8080)",
		"10.0.0.11:80":    "timeout (check of 10.0.0.11:80)",
	} {
		r := Real{Address: "192.0.2.11:80", Reason: "timeout", Check: Check{Target: target}}
		if got := r.failure(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
