// Package scenario has the assertions, files and steps that several subjects below test/scenario share.
// What only one subject needs stays in its folder.
package scenario

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Main runs the scenarios of a subject, each in a lab of its own. Unless the suite has Prepare, it builds ipvsd first.
func Main(m *testing.M, suite lab.Suite) {
	if suite.Prepare == nil {
		suite.Prepare = farm.Build
	}
	suite.Separate = true
	suite.Rest = "make test-scenarios"
	suite.WholeIfNamed = true
	suite.Main(m)
}
