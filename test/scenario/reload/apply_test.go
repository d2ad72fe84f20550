package reload

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestApply runs files on trial: one is confirmed, one nobody confirms, one is
// rolled back by hand, one outlives a killed director; a wrong one is refused.
func TestApply(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	two, one := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2), farm.WebFile(`scheduler = "rr"`, farm.Real1)
	second := "-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 1"
	f.StartReady(two)
	f.AwaitTable(second)
	load := f.Client.Load("http://192.168.0.105/")
	onTrial := func(is bool) func(status.Status) bool {
		return func(s status.Status) bool { return (s.Config.Trial != nil) == is }
	}
	text := func(suffix string) string {
		b, err := os.ReadFile(f.Config() + suffix)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		return string(b)
	}

	// A wrong file is refused, and nothing is on trial.
	f.Write(strings.Replace(one, "scheduler", "sheduler", 1))
	if out := f.WantExit(1, "apply", "--confirm", "1m"); !strings.Contains(out, `did you mean "scheduler"?`) || !strings.Contains(out, f.Config()+":") {
		t.Errorf("a wrong file:\n%s", out)
	}
	if text(".trial") != "" || f.Status().Config.Trial != nil {
		t.Error("a refused file is on trial")
	}
	f.WantExit(1, "confirm")
	f.WantExit(1, "rollback")

	// Confirmed, it stays.
	f.Write(one)
	if out := f.WantExit(0, "apply", "--confirm", "1m"); !strings.Contains(out, "192.168.0.102:80") || !strings.Contains(out, "not confirmed yet") {
		t.Errorf("apply:\n%s", out)
	}
	f.AwaitTable("!" + second)
	if s := f.Status(); s.Config.Trial == nil {
		t.Error("status doesn't tell of the trial")
	}
	if out := f.WantExit(1, "apply", "--confirm", "1m"); !strings.Contains(out, "is still unconfirmed") {
		t.Errorf("a second trial:\n%s", out)
	}
	f.WantExit(0, "confirm")
	f.Await("confirmed", onTrial(false))
	if text(".trial")+text(".confirmed") != "" {
		t.Error("confirm leaves files behind")
	}
	if out := f.WantExit(0, "apply", "--confirm", "1m"); !strings.Contains(out, "nothing to confirm") || text(".trial") != "" {
		t.Errorf("the same file once more:\n%s", out)
	}

	// Nobody confirms it: the file before comes back, in the kernel and on disk.
	before := text("")
	f.Write(two)
	after := text("")
	f.WantExit(0, "apply", "--confirm", "5s")
	f.AwaitTable(second)
	f.Await("the trial is over", onTrial(false))
	f.AwaitTable("!" + second)
	if text("") != before || text(".rejected") != after {
		t.Errorf("on disk is\n%s\nrejected is\n%s", text(""), text(".rejected"))
	}

	// Rolled back by hand.
	f.Write(two)
	f.WantExit(0, "apply", "--confirm", "1h")
	f.AwaitTable(second)
	f.WantExit(0, "rollback")
	f.AwaitTable("!" + second)

	// The director is killed and started again: the trial goes on. It ends while
	// no director runs: the next one starts with the file before.
	f.Write(two)
	f.WantExit(0, "apply", "--confirm", "10s")
	f.Proc.Kill()
	f.LaunchReady()
	if s := f.Status(); s.Config.Trial == nil {
		t.Error("the trial is forgotten after a restart")
	}
	f.Proc.Signal(syscall.SIGUSR2)
	if err := f.Proc.Wait(5 * time.Second); err != nil {
		t.Error(err)
	}
	lab.Eventually(t, "the deadline", func() bool {
		info, err := os.Stat(f.Config() + ".trial")
		return err == nil && time.Since(info.ModTime()) > 11*time.Second
	})
	f.LaunchReady()
	f.AwaitTable("!" + second)
	if text("") != before || f.Status().Config.Trial != nil {
		t.Errorf("after the deadline the file is\n%s", text(""))
	}
	scenario.NoneFailed(t, load.Stop())
}
