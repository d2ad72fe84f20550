package compare

import "testing"

func TestOneOfSeveralServersArrivesLate(t *testing.T) {
	var h History
	theirs := open(5, 5)
	h.Add(theirs, theirs[1:])
	if !h.Add(theirs, theirs).Unbound {
		t.Error("got no unbound connections, want those of the first server")
	}
}
