package keepalived

import (
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/stopscript"
)

// program is a command that the output runs, with the statement that names it.
type program struct {
	n    *node
	argv []string
}

// noteStopScripts names the programs that cause a failover by stopping keepalived, and those that it can't read.
func (im *importer) noteStopScripts() {
	if im.opts.ReadProgram == nil {
		return
	}
	finder := stopscript.NewFinder(im.opts.ReadProgram)
	for _, p := range im.programs {
		if process, _ := convert.ProcessQuery(p.argv); process != "" {
			continue // the output doesn't need that program
		}
		found := finder.Find(p.argv)
		for _, stop := range found.Stops {
			im.noteDropped(p.n, "%s; %s", stop, stop.Replacement(p.n.key() == "script"))
		}
		if len(found.Unread) > 0 {
			im.Info(p.n.Position, "can't read %s as a script; check that it doesn't stop, kill or restart keepalived, "+
				"which no longer causes a failover; see %s", strings.Join(found.Unread, ", "), stopscript.Page)
		}
	}
}
