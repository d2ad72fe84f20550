package convert

import (
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// RemoveWhereNeeded writes quiescent = false for the virtual services that lack the key and need it.
//
// By default, ldirectord and keepalived remove a real server that is down, and its connections survive a short absence.
// With ipvsd, a removal resets them. So the other services keep ipvsd's default.
func RemoveWhereNeeded(doc *emit.Document) {
	cfg, _, err := config.Parse("", doc.Bytes())
	if err != nil { // the output of an importer is valid, and "ipvsd config check" would show the error
		return
	}
	tables := doc.Tables()
	for _, v := range cfg.Virtuals {
		if why := v.WhyRemove(); v.QuiescentDefault && v.Quiescent && why != "" {
			tables[v.Line].Set("quiescent", false).Note(why)
		}
	}
}
