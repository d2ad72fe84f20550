package override

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestReasonReachesOtherDirectorsAsTyped(t *testing.T) {
	for typed, want := range map[string]string{
		"می\u200cخواهم":       "می\u200cخواهم",
		"👩\u200d💻 ❤\ufe0f":    "👩\u200d💻 ❤\ufe0f",
		"\u200fשדרוג\u200e 6": "\u200fשדרוג\u200e 6",
		"a\x1bb\u202ec":       "a b c",
	} {
		key := Key{Real: netip.MustParseAddrPort("192.0.2.1:80")}
		page, _ := Page([]Override{NewOverride(key, Version{Time: 1}, Drain, time.Time{}, "anna", typed)}, 1000)
		records, err := ReadPage(page)
		if len(records) != 1 {
			t.Fatalf("%q: the record is refused: %v", typed, err)
		}
		if got := records[0].Cause(); got != "drain by anna: "+want {
			t.Errorf("got %+q, want the reason %+q", got, want)
		}
	}
}

func TestJoinersCountTowardLengthOfReason(t *testing.T) {
	if got := ReasonWarnings(strings.Repeat("a\u200c", MaxReason/4+1)); len(got) != 1 {
		t.Errorf("got the warnings %q, want one", got)
	}
}
