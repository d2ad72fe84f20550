package convert

import (
	"errors"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// AddToVIP sets the label of a [[vip]], or adds an entry to its routes or rules. If
// director/config refuses the text, it becomes a comment, and the result is the reason.
func AddToVIP(vip *emit.Table, key, text string) (problem string) {
	var trial emit.Document
	t := trial.Array("vip")
	t.Set("address", vip.Get("address").Value())
	t.Set("interface", vip.Get("interface").Value())
	var alone, all any = text, text
	if key != "label" {
		var before []string
		if k := vip.Get(key); k != nil {
			before, _ = k.Value().([]string)
		}
		if slices.Contains(before, text) {
			return ""
		}
		alone, all = []string{text}, append(before, text)
	}
	t.Set(key, alone)
	_, _, err := config.Parse("", trial.Bytes())
	if problems, _ := errors.AsType[config.Errors](err); len(problems) > 0 {
		vip.Comment("not in " + key + ": " + text)
		return strings.TrimPrefix(problems[0].Text, key+": ")
	}
	vip.Set(key, all)
	return ""
}
