package checker

import (
	"net/netip"
	"testing"
	"time"
)

func TestCheckOverTCPHasNoAnswerFromTarget(t *testing.T) {
	spec := Spec{Type: HTTP, Target: netip.MustParseAddrPort("127.0.0.1:9"), Timeout: time.Second}
	if AnswersFromTarget(t.Context(), spec, nil) {
		t.Error("got an answer, want none")
	}
}
