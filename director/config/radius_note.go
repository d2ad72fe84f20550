package config

import (
	"slices"

	"github.com/ipvsd/ipvsd/checker"
)

// noteRADIUSLogin returns a note for the first radius check whose login is always signed, or nil.
// place returns the file and line of a Line.
func noteRADIUSLogin(cfg *Config, place func(line int) (string, int)) *Problem {
	logsIn := func(s checker.Spec) bool { return s.Type == checker.Radius && s.Login != "" && !s.UnsignedFirst }
	for _, v := range cfg.Virtuals {
		if slices.ContainsFunc(v.Reals, func(r Real) bool { return r.AnyCheck(logsIn) }) {
			file, line := place(v.Line)
			return &Problem{File: file, Line: line, Text: "note: the radius check of " + v.Name + " logs in with a Message-Authenticator, " +
				"and FreeRADIUS 3.2.5 or later may then demand one from all clients of that client entry; " +
				"if some of them send none, write unsigned_first = true"}
		}
	}
	return nil
}
