package director

import (
	"reflect"
	"testing"

	"github.com/ipvsd/ipvsd/director/reload/preview"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// 0.12.gob has one entry in each of that release's maps, and each is about another real server.
func TestFactsOf012(t *testing.T) {
	now, err := preview.DecodeFacts(readStoredFacts(t, "0.12", ".gob"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{
		"Adopted", "Override", "Return", "Account", "Refusing", "Dead", "DownHere", "Unresponsive", "Unlisted", "Result", "Idle",
	} {
		has := func(r decide.RealServer) bool { return !reflect.ValueOf(r).FieldByName(name).IsZero() }
		arrived := 0
		for _, r := range now.Facts.Reals {
			if has(r) {
				arrived++
			}
		}
		if arrived != 1 {
			t.Errorf("%d real servers have the fact %s, want 1", arrived, name)
		}
	}
}
