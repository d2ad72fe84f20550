package config

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/netip"
	"regexp"
	"strconv"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// Ldirectord has the settings of an ldirectord.cf for its log, its mail and its other instances. The director reads none of them.
type Ldirectord struct {
	LogFile    string // a path or a syslog facility; "": not set
	LogLine    int
	Supervised bool
	Execute    []string // the files of other instances
	Sendmail   bool     // the file names no mail server

	Monitors map[table.Pair]Monitor // the real servers that have a monitorfile

	ServiceNames map[table.ServiceKey]string // for mail; unlike Virtual.Name, they need not be unique
}

// Monitor is the monitorfile of a real server.
type Monitor struct {
	File string
	Line int
	ID   string // how a line of File names the check
}

// Converted is the file of another program that was converted in memory.
type Converted struct {
	File string
	Text []byte // of File
	TOML []byte

	Line func(ofTOML int) int // returns the line of File

	// Check may change each check of the virtual service with this index. real is zero for
	// the real servers that are added later.
	Check func(virtual int, real netip.AddrPort, s *checker.Spec)
}

// ParseConverted is like Parse. The result and the messages refer to the original file.
func ParseConverted(c Converted) (*Config, []Warning, error) {
	d := newDiagnostics(c.File, nil)
	d.markPorts = true
	cfg, warnings, err := d.read(c.TOML, false)
	problems, _ := errors.AsType[Errors](err)
	otherLine := regexp.MustCompile(`\bin line \d+`)
	for _, list := range [][]Problem{warnings, problems} {
		for i := range list {
			list[i].Line = c.Line(list[i].Line)
			list[i].Text = otherLine.ReplaceAllStringFunc(list[i].Text, func(words string) string {
				line, _ := strconv.Atoi(words[len("in line "):])
				return "in line " + strconv.Itoa(c.Line(line))
			})
		}
	}
	if err != nil {
		return nil, warnings, problems
	}
	sum := sha256.Sum256(c.Text)
	cfg.Text, cfg.Hash = c.Text, hex.EncodeToString(sum[:])
	cfg.Note = nil // notes name keys of TOML
	shared := map[checker.Spec]*checker.Spec{}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		v.Line = c.Line(v.Line)
		for j := range v.checks {
			c.Check(i, netip.AddrPort{}, &v.checks[j].spec)
		}
		for j := range v.Reals {
			r, spec := &v.Reals[j], *v.Reals[j].Check
			c.Check(i, r.Addr, &spec)
			if shared[spec] == nil {
				shared[spec] = &spec
			}
			r.Line, r.Check = c.Line(r.Line), shared[spec]
		}
	}
	return cfg, warnings, nil
}
