package gate

import (
	"fmt"
	"net/netip"
	"reflect"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
)

// With other hashes than those of 0.14, `ipvsd plan` would call each check changed while that release runs.
func TestFingerprintsOfPreviousRelease(t *testing.T) {
	for quirks, want := range map[checker.Quirks]string{
		{}:          "13838bb670a7e72a6ac7b564f020a4772f49529967eef77466fb7c4f511f4a3f",
		{LWP: true}: "b066d71e6c37247da3df46e1b645e1392bdc81e9355f239208ff3c5838721d53",
	} {
		s := checker.Spec{Type: checker.HTTP, Target: netip.MustParseAddrPort("10.0.0.1:80"), Quirks: quirks}
		if got := fmt.Sprintf("%x", fingerprinter{}.of(s).Settings); got != want {
			t.Errorf("%+v: got %s, want %s", quirks, got, want)
		}
	}
}

// A setting that the fingerprint lacks could be changed without a trial of the check.
func TestFingerprintHasEachField(t *testing.T) {
	addr := netip.MustParseAddr("10.0.0.1")
	samples := []any{"x", true, 1, addr, netip.AddrPortFrom(addr, 80), checker.Quirks{LWP: true}}
	plain := fingerprinter{}.of(checker.Spec{})
	for field := range reflect.TypeFor[checker.Spec]().Fields() {
		var s checker.Spec
		for _, sample := range samples {
			if value := reflect.ValueOf(sample); value.CanConvert(field.Type) {
				reflect.ValueOf(&s).Elem().FieldByIndex(field.Index).Set(value.Convert(field.Type))
			}
		}
		got := fingerprinter{}.of(s) != plain
		if want := field.Name != "Interval" && field.Name != "Mark"; got != want {
			t.Errorf("%s changes the fingerprint: got %v, want %v", field.Name, got, want)
		}
	}
}
