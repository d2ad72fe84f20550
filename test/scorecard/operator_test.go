package scorecard

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// returnLimit is how long a deploy waits for a server to get its weight back.
const returnLimit = 25 * time.Second

// drain takes a server out for a deploy, and reports whether that worked.
func (r *run) drain(s *server) bool {
	if r.director.program == ldirectord {
		r.beginMaintenance(s)
		return true
	}
	s.takenOut = true
	s.takenOut = r.command("drain", s.addr.String(), "--keep", "1", "--deadline", "30s", "--wait")
	return s.takenOut
}

// beginDrain keeps new users from a server, and doesn't wait for the others. The rivals need ipvsadm for that.
func (r *run) beginDrain(s *server) {
	s.takenOut = true
	if isRival(r.director.program) {
		service := fmt.Sprintf("%s:%d", r.setup.vip(), port)
		r.director.host.Run("ipvsadm", "--edit-server", "--tcp-service", service, "--real-server", s.addr.String(), "--weight", "0")
	} else if !r.command("drain", s.addr.String()) {
		r.t.Fatalf("the drain of %s is refused", s.addr)
	}
}

// enable puts a server back after a deploy, and reports whether that worked.
func (r *run) enable(s *server) bool {
	if r.director.program == ldirectord {
		r.endMaintenance(s)
		return r.waitFor(returnLimit, func() bool { return s.weighted })
	}
	s.takenOut = false
	return r.command("enable", s.addr.String(), "--wait", "--timeout", returnLimit.String())
}

// command runs ipvsd on the director, and reports whether it exited with 0.
func (r *run) command(args ...string) bool {
	p := r.director.host.Start(append([]string{farm.Binary()}, args...)...)
	if !r.waitFor(time.Minute, func() bool { return !p.Running() }) {
		r.t.Fatalf("ipvsd %v hangs:\n%s", args, p.Output())
	}
	status := farm.ExitStatus(r.t, p.Wait(time.Second))
	if status > 1 {
		r.t.Fatalf("ipvsd %v: exit status %d\n%s", args, status, p.Output())
	}
	r.logf("ipvsd %v: exit status %d\n%s", args, status, p.Output())
	return status == 0
}

// beginMaintenance creates a server's maintenance file, and waits until the server has answered its last client.
func (r *run) beginMaintenance(s *server) {
	s.takenOut = true
	farm.WriteFile(r.t, r.maintenanceFile(s), "", 0o644)
	if !r.waitFor(time.Minute, func() bool { return !s.weighted }) {
		r.t.Fatalf("%s keeps its weight in maintenance", s.addr)
	}
	r.wait(time.Second)
}

func (r *run) endMaintenance(s *server) {
	s.takenOut = false
	must(r.t, os.Remove(r.maintenanceFile(s)))
}

func (r *run) maintenanceFile(s *server) string {
	return filepath.Join(r.director.maintenanceDir, s.addr.String())
}
