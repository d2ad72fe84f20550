// Package databases has the scenarios for services with one writer, and connections that must be cut.
package databases

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) { scenario.Main(m, lab.Suite{}) }
