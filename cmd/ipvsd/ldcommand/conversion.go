package ldcommand

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
	"github.com/ipvsd/ipvsd/director/convert/ldirectord"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// CompleteImport adds to an import what the command ldirectord keeps outside of its files. The settings of FILE.toml go into
// the output. Overrides are no configuration, so they get notes, and the returned commands repeat them in the new director.
func CompleteImport(result *convert.Result, files []convert.File, opts convert.Options) (commands []string) {
	var c conversion
	for _, f := range files {
		for _, i := range instance.OfFile(f.Name) {
			c.addSettings(result.Doc, i.Path+".toml", opts)
			if err := c.addOverrides(f, i.StateDir()); err != nil {
				c.Notes = append(c.Notes, convert.Note{
					File: f.Name, Text: "can't tell which real servers are drained or disabled: " + err.Error(),
					Dropped: slices.Contains(instance.StateDirs(), i.StateDir()), // otherwise the file may never have run here
				})
			}
		}
	}
	result.Notes = append(result.Notes, c.Notes...)
	return c.commands
}

// conversion collects the messages of CompleteImport.
type conversion struct {
	convert.Notes
	commands []string
}

func (c *conversion) addSettings(doc *emit.Document, path string, opts convert.Options) {
	at := convert.Position{File: path}
	beside, err := readBesideFile(path, opts.ReadFile)
	if err != nil {
		c.Dropped(at, "not imported: %v", err)
		return
	}
	var settings emit.Document
	if listen := beside.HTTP.Listen; listen != "" {
		settings.Table("http").Set("listen", listen).Note("from " + path)
	}
	if watch := beside.Director.Watch; watch != nil {
		settings.Table("director").Set("watch_between_checks", *watch).Note("from " + path)
	}
	for _, key := range doc.Append(&settings) {
		c.Dropped(at, "%s: another file has a different value, and the output uses that one", key)
	}
}

// addOverrides reads the state directory and not the status, because the daemon may be stopped already.
func (c *conversion) addOverrides(f convert.File, stateDir string) error {
	set, err := override.ReadOnly(stateDir)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w; import the file as root", err)
	}
	if err != nil || set.Len() == 0 {
		return err
	}
	file, _, err := ldirectord.Loader{OtherMachine: true, Starting: true}.LoadText(f.Name, f.Data)
	if file == nil {
		return err
	}
	running, _, err := set.Applied(file)
	if err != nil {
		return err
	}
	for i, v := range running.Virtuals {
		c.addRealChanges(f.Name, file.Virtuals[i], v)
		holdsOf := func(r config.Real) []override.Override {
			return set.Holds(table.Pair{Service: v.Service.ServiceKey, Real: r.Addr})
		}
		severalUsers := slices.ContainsFunc(v.Reals, func(r config.Real) bool { return len(holdsOf(r)) > 1 })
		for _, r := range v.Reals {
			holds := holdsOf(r)
			if holds == nil {
				continue
			}
			state := map[override.Action]string{override.Drain: "drained", override.Disable: "disabled"}[holds[0].Wish]
			c.Dropped(convert.Position{File: f.Name, Line: r.Line}, "%s of %s is %s, but the new director would give it clients",
				file.RealNames.Label(r.Addr), v.Name, state)
			for _, o := range holds {
				command := overrideCommand(o, v, r)
				if len(holds) > 1 && o.By != "" { // anybody can end a single hold
					command += " --by " + escape.ShellWord(o.By)
				}
				if severalUsers && o.Wish == override.Drain { // the holds of the others must not refuse it
					command += " --keep 0"
				}
				c.commands = append(c.commands, command)
			}
		}
	}
	return nil
}

// addRealChanges adds what `ipvsd real` has changed in a virtual service.
func (c *conversion) addRealChanges(file string, inFile, running config.Virtual) {
	add := func(action override.Action, r config.Real, flags string) {
		c.Dropped(convert.Position{File: file, Line: inFile.Line}, `the output lacks what "ipvsd real %s" did to %s`, action, r.Addr)
		virtual, real := arguments(running, r)
		c.commands = append(c.commands, fmt.Sprintf("ipvsd real %s %s %s%s", action, virtual, real, flags))
	}
	index := func(v config.Virtual, r config.Real) int {
		return slices.IndexFunc(v.Reals, func(other config.Real) bool { return other.Addr == r.Addr })
	}
	for _, r := range running.Reals {
		weight := fmt.Sprintf(" --weight %d", r.Weight)
		if i := index(inFile, r); i < 0 {
			add(override.AddReal, r, weight)
		} else if inFile.Reals[i].Weight != r.Weight {
			add(override.SetReal, r, weight)
		}
	}
	for _, r := range inFile.Reals {
		if index(running, r) < 0 {
			add(override.RemoveReal, r, "")
		}
	}
}

func overrideCommand(o override.Override, v config.Virtual, r config.Real) string {
	virtual, real := arguments(v, r)
	command := fmt.Sprintf("ipvsd %s %s --virtual %s", o.Wish, real, virtual)
	if left := time.Until(o.Deadline).Round(time.Second); left > 0 {
		command += " --deadline " + left.String()
	}
	if o.Reason != "" {
		command += " --reason " + escape.ShellWord(escape.Printable(o.Reason, ' '))
	}
	return command
}

// arguments returns the shell words for a real server of the converted file, where only nat has ports behind a firewall mark.
func arguments(v config.Virtual, r config.Real) (virtual, real string) {
	real = config.RealText(r.Addr)
	if v.Service.FWMark != 0 && r.Forward != table.NAT {
		real = r.Addr.Addr().String()
	}
	return escape.ShellWord(v.Service.ServiceKey.String()), escape.ShellWord(real)
}
