package ldirectord

import "fmt"

// withoutKey are the directives that have no key in the output, and what to do
// instead: "" if the operator need not do anything.
var withoutKey = map[string]string{
	"execute":     "one director can serve several files: import them together, as in ipvsd config import A B",
	"monitorfile": `use "ipvsd status --json" or the metrics instead`,

	"logfile":        "", // ipvsd logs to standard error, which systemd keeps
	"fork":           "", // ipvsd always runs the checks of all real servers in parallel
	"supervised":     "", // the director always stays in the foreground
	"readdquiescent": "", // a real server that is down at the start always has weight 0
	"load":           "", // ldirectord doesn't use it either
}

// leftovers returns the comments of directives that are not written yet. It adds
// notes about those without a key.
func (p *parsed) leftovers(list items) (comments []string) {
	for _, i := range list {
		comments, i.Above = append(comments, i.Above...), nil
		switch instead, ok := withoutKey[i.name]; {
		case !ok || i.bad || p.loading:
		case instead == "":
			p.notes.Unneeded(p.at(i.line), i.name)
		default:
			p.noteDropped(i.line, "%s: %s", i.name, instead)
			comments = append(comments, fmt.Sprintf("not carried over: %s = %s", i.name, i.full))
		}
	}
	return comments
}
