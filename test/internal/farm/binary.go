package farm

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

// BinaryVar is the environment variable that names the ipvsd under test.
const BinaryVar = "IPVSD_BINARY"

// Binary returns the path of the ipvsd under test.
func Binary() string { return os.Getenv(BinaryVar) }

// Build builds this tree's ipvsd in dir, unless the environment names a binary. Call it in [lab.Suite.Prepare].
func Build(dir string) error {
	if Binary() != "" {
		return nil
	}
	binary := filepath.Join(dir, "ipvsd")
	if err := builds.Binary(binary, ""); err != nil {
		return err
	}
	return os.Setenv(BinaryVar, binary)
}

// TryOn runs ipvsd on any host with exactly these arguments. It returns the output and the exit status.
func TryOn(t *testing.T, h *lab.Host, args ...string) (string, int) {
	t.Helper()
	out, err := h.Try(append([]string{Binary()}, args...)...)
	return out, ExitStatus(t, err)
}

// ExitStatus returns the exit status in a command's error. It ends the test if the command didn't start, or hung.
func ExitStatus(t *testing.T, err error) int {
	t.Helper()
	if err == nil {
		return 0
	}
	exit, ok := err.(interface{ ExitCode() int })
	if !ok {
		t.Fatal(err)
	}
	return exit.ExitCode()
}

// LogOnFailure prints the output of a process at the end of a failed test.
func LogOnFailure(t *testing.T, name string, p *lab.Proc) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s:\n%s", name, p.Output())
		}
	})
}
