package doctor

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRootHelper: it answers questions, and does nothing that a file could have chosen.
func TestRootHelper(t *testing.T) {
	t.Setenv("PATH", "") // no routing daemon is asked
	dir := t.TempDir()
	near, far := net.Pipe()
	ended := make(chan error)
	go func() {
		ended <- Sources{Proc: dir, Record: filepath.Join(dir, "none")}.HelpAsRoot(t.Context(), far, far)
	}()
	h := NewRootHelper(near, near)
	a, err := h.ask(question{Routed: true})
	if err != nil || len(a.Unknown) == 0 || (a.Routing != nil) != (os.Geteuid() == 0) {
		t.Errorf("%+v, %v", a, err)
	}
	for _, action := range []Action{
		{Op: LoadModule, Name: "no_such_module"},
		{Op: SetSysctl, Name: "net/ipv4/ip_forward", New: "1"},
		{Op: SetMode, Name: filepath.Join(dir, "key")},
	} {
		if _, err := h.do(action); err == nil || !strings.Contains(err.Error(), "not run as root") {
			t.Errorf("%v: %v", action, err)
		}
	}
	near.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
