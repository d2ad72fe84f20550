package doctor

import (
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/stopscript"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// StopScripts reads the tracked scripts, hooks and check programs of a cluster, and returns a finding for each line that
// stops keepalived, and a note for each script that mentions keepalived but can't be parsed. Without a cluster it finds
// nothing, because keepalived may still move the VIPs.
func StopScripts(cfg *config.Config) (out []Finding) {
	if cfg.Cluster == nil {
		return nil
	}
	finder := stopscript.NewFinder(func(path string, o safefile.ReadOptions) ([]byte, error) {
		f, err := safefile.ReadFile(path, o)
		return f.Data, err
	})
	reported := map[string]bool{}
	report := func(x Finding) {
		if key := x.Object + x.Reason; !reported[key] {
			reported[key] = true
			out = append(out, x)
		}
	}
	search := func(object string, tracked bool, commands ...string) {
		for _, command := range commands {
			if command == "" {
				continue
			}
			found := finder.Find(strings.Split(command, "\x00"))
			for _, stop := range found.Stops {
				report(Finding{Severity: Warning, Object: object, Reason: stop.String(), Fix: stop.Replacement(tracked)})
			}
			for _, file := range found.Suspects {
				report(Finding{
					Severity: Note, Object: object, Reason: file + " mentions keepalived, but ipvsd can't parse all of it",
					Fix: "check that it doesn't stop, kill or restart keepalived; see " + stopscript.Page,
				})
			}
		}
	}
	for _, t := range cfg.Cluster.Tracks {
		search("tracked script", true, t.Command)
	}
	roles := cfg.Cluster.Hooks
	search("hook", false, roles.Active, roles.Standby, roles.Fault, roles.Stop)
	for _, v := range cfg.Virtuals {
		search("hook", false, v.Hooks.RealUp, v.Hooks.RealDown, v.Hooks.VirtualUp, v.Hooks.VirtualDown)
		for _, r := range v.Reals {
			if r.Check != nil {
				search("health check", false, r.Check.Command)
			}
			for _, c := range r.Further {
				search("health check", false, c.Spec.Command)
			}
		}
	}
	return out
}

// scripts returns the check that reports the findings of StopScripts with one severity.
func scripts(severity Severity) func(*Facts) []Finding {
	return func(f *Facts) []Finding {
		return slices.DeleteFunc(slices.Clone(f.stopScripts), func(x Finding) bool { return x.Severity != severity })
	}
}
