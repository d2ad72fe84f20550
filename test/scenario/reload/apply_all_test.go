package reload

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// withoutSecond removes the second real server of web from a file.
func withoutSecond(file string) string {
	return strings.Replace(file, "  [[virtual.real]]\n  "+farm.Real2+"\n", "", 1)
}

// TestApplyAll changes the file of three directors with one command: confirmed,
// not confirmed, rejected by two of them, and while one of them dies. All of them
// have the same file in the end, and no request of a client fails.
func TestApplyAll(t *testing.T) {
	c := farm.NewCluster(t, 3)
	c.StartAll("")
	one, two, three := c.Directors[0], c.Directors[1], c.Directors[2]
	load := c.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond))
	second := "-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 1"
	both := c.File(0, "")
	only := withoutSecond(both)
	// all waits until all directors see each other, all or none have the second real server, and nothing is on trial.
	all := func(when string, has bool) {
		t.Helper()
		lab.Within(t, time.Minute, when, func() bool {
			for _, l := range c.Directors {
				s := l.Status()
				if s.Cluster == nil || s.Config.Trial != nil || len(s.Config.Notes) > 0 || strings.Contains(l.Table(), second) != has {
					return false
				}
				for _, m := range s.Cluster.Members {
					if m.State != "alive" {
						return false
					}
				}
			}
			return true
		})
		for i, l := range c.Directors {
			want := c.File(i, "")
			if !has {
				want = withoutSecond(want)
			}
			if b, err := os.ReadFile(l.Config()); err != nil || string(b) != want {
				t.Errorf("%s: %s has the file\n%s", when, l.Name, b)
			}
		}
	}

	one.Write(only)
	if out := one.WantExit(0, "apply", "--all", "--confirm", "1m"); !strings.Contains(out, "done on loadb2, loadb3, loadb1") {
		t.Errorf("apply --all:\n%s", out)
	}
	if s := three.Status(); s.Config.Trial == nil || !s.Config.Trial.All {
		t.Error("the file is not on trial on loadb3")
	}
	two.WantExit(0, "confirm")
	all("confirmed on loadb2", false)

	one.Write(both)
	one.WantExit(0, "apply", "--all", "--confirm", "5s")
	all("not confirmed", false)

	// The others do not let this director introduce a program.
	one.Write(both + "[hooks]\nreal_up = \"/bin/true\"\n")
	if out := one.WantExit(1, "apply", "--all"); !strings.Contains(out, "loadb3: ") || !strings.Contains(out, "real_up: for security, a configuration sent by another director can't add") {
		t.Errorf("a new program:\n%s", out)
	}
	one.Write(only)
	all("rejected", false)

	// A director dies as soon as it has the new file. Until then, the change waits for another one.
	one.Write(both)
	two.Proc.Signal(syscall.SIGSTOP)
	printed := make(chan string, 1)
	go func() { printed <- one.WantExit(1, "apply", "--all") }()
	lab.Eventually(t, "loadb3 has the new file", func() bool {
		_, err := os.Stat(three.Config() + ".checked")
		return err == nil
	})
	three.Proc.Kill()
	two.Proc.Signal(syscall.SIGCONT)
	t.Logf("loadb3 died:\n%s", <-printed)
	one.WantExit(1, "apply", "--all")
	three.Launch()
	one.Write(only)
	all("loadb3 is back", false)

	one.Write(both)
	one.WantExit(0, "apply", "--all")
	all("applied", true)
	scenario.NoneFailed(t, load.Stop())
}
