package convert

import (
	"errors"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// DisableInvalid makes a document valid. It turns tables that director/config
// rejects into comments, and calls tell with the table and the reason. An
// invalid check is replaced by one of type off, so that its virtual service
// stays. This is a safety net for cases that an importer does not handle
// itself.
func DisableInvalid(doc *emit.Document, tell func(t *emit.Table, what string)) {
	for range 20 { // each round disables something, which may reveal further errors
		_, _, err := config.Parse("", doc.Bytes())
		problems, _ := errors.AsType[config.Errors](err)
		if len(problems) == 0 {
			return
		}
		tables := doc.Tables()
		done := map[*emit.Table]bool{nil: true}
		for _, p := range problems {
			t := tables[p.Line]
			if done[t] {
				continue
			}
			done[t] = true
			if strings.HasSuffix(t.Name(), ".check") && !t.Disabled() {
				t.DisableKeys()
				t.Set("type", "off")
				tell(t, p.Text+`; the check is in the output as a comment, replaced by type = "off" (always down)`)
				continue
			}
			t.Disable()
			tell(t, p.Text+"; it is in the output as a comment")
		}
	}
	for _, t := range doc.Arrays("virtual") {
		t.Disable()
		tell(t, "it can't be made valid; it is in the output as a comment")
	}
}
