package realserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// Record is the state that teardown restores. It is written before the first change, so
// some of the changes that it lists may not have happened.
type Record struct {
	Version   int      `json:"version"`
	Goal      Goal     `json:"goal"`
	Sysctls   []Saved  `json:"sysctls,omitempty"`
	Links     []string `json:"links,omitempty"`     // interfaces that were down or did not exist
	Addresses []Addr   `json:"addresses,omitempty"` // addresses that did not exist, and those of withShared
	Ports     []Port   `json:"ports,omitempty"`     // ports for GUE that were closed
	Persist   string   `json:"persist,omitempty"`   // way to restore the setup after a reboot; it outlasts Goal.Persist
	Files     []string `json:"files,omitempty"`     // files that ipvsd wrote

	ByDefault      bool `json:"by_default,omitempty"`      // nobody asked for Goal.Persist, so its files must not make a setup fail
	NetworkManager bool `json:"network_manager,omitempty"` // it may remove the VIPs, so they need the watcher
}

// Saved is a changed sysctl: its value before the first setup, and the value that setup set.
type Saved struct {
	Key    host.Sysctl `json:"key"`
	Before string      `json:"before"`
	Set    string      `json:"set"`
}

const recordVersion = 1

// Exists reports whether a setup is recorded.
func (r Record) Exists() bool { return r.Version != 0 }

// With returns the record to write before the steps are performed. It never overwrites
// recorded previous values: teardown restores the value that a sysctl had before the
// first setup, even if setup runs several times.
func (r Record) With(goal Goal, steps []Step) Record {
	out := r
	out.Version = recordVersion
	out.Goal = goal
	out.Sysctls = slices.Clone(r.Sysctls)
	for _, s := range steps {
		switch s.Op {
		case OpSysctl:
			i := slices.IndexFunc(out.Sysctls, func(v Saved) bool { return v.Key == s.Key })
			if i < 0 {
				out.Sysctls = append(out.Sysctls, Saved{s.Key, s.Old, s.New})
			} else {
				out.Sysctls[i].Set = s.New
			}
		case OpLink:
			out.Links = with(out.Links, s.Link)
		case OpAdd:
			out.Addresses = slices.Clone(out.Addresses)
			if i := indexAddr(out.Addresses, s.Addr); i < 0 {
				out.Addresses = append(out.Addresses, s.Addr)
			} else {
				out.Addresses[i].Label = s.Addr.Label
			}
		case OpOpen:
			out.Ports = with(out.Ports, s.Port)
		case OpWrite:
			out.Files = with(out.Files, s.File.Path)
		}
	}
	return out
}

// with returns a copy of list that contains item.
func with[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(slices.Clone(list), item)
}

// loadRecord reads the record; a missing file is an empty record. Root acts on the
// record, but without the package, the director's user may own its directory. Therefore the file must
// belong to root or to the current user, and may contain only what setup writes.
func loadRecord(path string) (Record, error) {
	data, err := safefile.ReadOwned(path, 0, os.Geteuid())
	if errors.Is(err, fs.ErrNotExist) {
		return Record{}, nil
	}
	if err != nil {
		return Record{}, fmt.Errorf("read the setup record: %w; root must own it: if its content is correct, run `chown root: %s`",
			err, path)
	}
	var r Record
	if err = json.Unmarshal(data, &r); err == nil {
		err = r.validate()
	}
	if err != nil {
		return Record{}, fmt.Errorf("read the setup record %s: %v; teardown needs it to restore the previous settings: "+
			"repair it, or delete it and undo by hand", path, err)
	}
	return r, nil
}

// saveRecord replaces the record atomically and syncs it to disk.
func saveRecord(path string, r Record) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = safefile.WriteFile(path, append(data, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("write the setup record: %w", err)
	}
	return nil
}
