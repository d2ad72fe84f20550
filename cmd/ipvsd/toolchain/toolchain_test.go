package toolchain

import (
	"os"
	"strings"
	"testing"
)

func TestWarning(t *testing.T) {
	for built, cure := range map[string]string{
		"go1.27rc1":           patched,
		"go1.27.0":            patched,
		"go1.27.0 X:nodwarf5": patched,
		"go1.27.0-X:nodwarf5": patched,
		patched:               "",
		"go1.27.100":          "", // sorts first as text
		"go1.99.0":            "",
		"devel go1.99-abcdef": "",
	} {
		warning := Warning(built)
		if _, got, _ := strings.Cut(warning, "GOTOOLCHAIN="); got != cure {
			t.Errorf("%s: got %q, want the cure %q", built, warning, cure)
		}
	}
}

// An older Go, such as Debian's, downloads the toolchain that the module names.
func TestModulesNameThePatchedGo(t *testing.T) {
	for _, file := range []string{"go.mod", "test/tools/go.mod", "test/servers/grpcserver/go.mod", "deploy/container/oci/go.mod"} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil || !strings.Contains(string(text), "\ntoolchain "+patched+"\n") {
			t.Errorf("%s lacks the line \"toolchain %s\": %v", file, patched, err)
		}
	}
}
