package config

import (
	"slices"

	"github.com/ipvsd/ipvsd/checker"
)

// noteRADIUSLogin returns a note for the first radius check with a login, or nil. place returns the file and line of a Line.
func noteRADIUSLogin(cfg *Config, place func(line int) (string, int)) *Problem {
	logsIn := func(s checker.Spec) bool { return s.Type == checker.Radius && s.Login != "" }
	for _, v := range cfg.Virtuals {
		if slices.ContainsFunc(v.Reals, func(r Real) bool { return r.AnyCheck(logsIn) }) {
			file, line := place(v.Line)
			return &Problem{File: file, Line: line, Text: "note: the radius check of " + v.Name + " logs in with a Message-Authenticator, " +
				"and FreeRADIUS 3.2.5 or later may then demand one from all clients of that client entry; " +
				"give each director its own entry, or set require_message_authenticator to yes or no"}
		}
	}
	return nil
}
