package reload

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestInterrupt: a command that waits for a pipe ends at Ctrl-C and at SIGTERM.
func TestInterrupt(t *testing.T) {
	h, pipe := lab.New(t).Bare("laptop"), filepath.Join(t.TempDir(), "ipvsd.toml")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	for _, command := range [][]string{{"config", "check"}, {"director"}} {
		for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
			p := h.Start(slices.Concat([]string{farm.Binary()}, command, []string{"-c", pipe})...)
			time.Sleep(2 * time.Second)
			if !p.Running() {
				t.Fatalf("it doesn't wait:\n%s", p.Output())
			}
			p.Signal(sig)
			if err := p.Wait(2 * time.Second); p.Running() || err == nil {
				t.Errorf("after %v: running %t, %v\n%s", sig, p.Running(), err, p.Output())
			}
		}
	}
}
