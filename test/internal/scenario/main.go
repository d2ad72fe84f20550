// Package scenario has the assertions, files and steps that several subjects below test/scenario share.
// What only one subject needs stays in its folder.
package scenario

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Main runs the scenarios of a subject, each in a lab of its own. Unless the suite has Prepare, it builds ipvsd first.
// It runs none if go test has only come across the subject, as with "./...".
func Main(m *testing.M, suite lab.Suite) {
	if suite.Prepare == nil {
		suite.Prepare = farm.Build
	}
	suite.Separate = true
	if isSweep(parentArgs()) {
		suite.Rest = "make test-scenarios"
	}
	suite.Main(m)
}

// parentArgs returns the command line of the program that has started this one. go test passes no package names on.
func parentArgs() []string {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", os.Getppid())) // without it, the whole suite runs
	return strings.Split(string(line), "\x00")
}

// isSweep reports whether a command line has a pattern such as "./...", and names no folder of scenarios.
func isSweep(args []string) bool {
	line := strings.Join(args, " ")
	return strings.Contains(line, "/...") && !strings.Contains(line, "test/scenario/")
}
