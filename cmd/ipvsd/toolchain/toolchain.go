// Package toolchain reports whether the Go that built ipvsd lacks known fixes.
//
// The line "toolchain" in go.mod is not enough: GOTOOLCHAIN=local and "go install MODULE@VERSION" both ignore it.
package toolchain

import (
	"fmt"
	"go/version"
	"strings"
)

// patched is Go's newest patch release, and the toolchain of go.mod.
const patched = "go1.27.5"

// Warning returns what is wrong with a result of runtime.Version, or "" if no later patch release is known.
func Warning(built string) string {
	built, _, _ = strings.Cut(built, " ") // experiments and vendors add words
	if !version.IsValid(built) || version.Compare(built, patched) >= 0 {
		return ""
	}
	return fmt.Sprintf("built with %s, which lacks the security and bug fixes up to %s; build it with GOTOOLCHAIN=%[2]s", built, patched)
}
