package director_test

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload/gate"
	"github.com/ipvsd/ipvsd/director/table"
)

func answerFile(t *testing.T, dir, answer string) string {
	t.Helper()
	path := filepath.Join(dir, answer)
	if err := os.WriteFile(path, []byte(answer+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestRehearseWhileRunning changes the check of the real server a to one that fails.
func TestRehearseWhileRunning(t *testing.T) {
	const file = `[[virtual]]
address = "192.0.2.100:80"
%s
real = [{ name = "a", address = "192.0.2.1", check = { type = "file", file = %q } }, { name = "b", address = "192.0.2.2" }]
`
	const needsBoth = "min_up = 2\nfallback = { address = \"127.0.0.1\" }"
	for _, c := range []struct {
		name, keys, down, drained string
		tried, refused            bool
	}{
		{name: "b serves"},
		{name: "b is down", down: "192.0.2.2:80", tried: true, refused: true},
		{name: "b is drained", drained: "b", tried: true, refused: true},
		{name: "a is down", down: "192.0.2.1:80"},
		{name: "a is drained", drained: "a"},
		{name: "the fallback serves", keys: needsBoth, down: "192.0.2.2:80"},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			answering := func(answer string) *config.Config {
				return parseIn(t, dir, fmt.Sprintf(file, c.keys, answerFile(t, dir, answer)))
			}
			cfg := answering("up")
			b := allUp(t, cfg)
			if c.down != "" {
				b.checks.say(table.Pair{Service: cfg.Virtuals[0].Service.ServiceKey, Real: netip.MustParseAddrPort(c.down)}, checker.Down, "refused")
			}
			if c.drained != "" {
				b.ask(override.Drain, c.drained, 0)
			}
			time.Sleep(time.Second)
			if tried, err := b.judge(answering("down")); tried != c.tried || (err != nil) != c.refused {
				t.Errorf("got %v, %v; want %+v", tried, err, c)
			}
			if _, err := b.judge(answering("100%")); err != nil {
				t.Errorf("%s, with a check that passes: %v", c.name, err)
			}
		})
	}
}

func TestNewSourceIsTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		const web = "[[virtual]]\naddress = \"192.0.2.100:80\"\n"
		b := allUp(t, parseIn(t, dir, web+`real = ["192.0.2.1"]`))
		list := filepath.Join(dir, "list.json")
		if err := os.WriteFile(list, []byte(`[{"targets": ["192.0.2.2:80"]}]`), 0o644); err != nil {
			t.Fatal(err)
		}
		judge := func(list, answer string) string {
			text := fmt.Sprintf("discover = { file = %q }\ncheck = { type = \"file\", file = %q }", list, answerFile(t, dir, answer))
			v, err := b.d.Judge(t.Context(), parseIn(t, dir, web+text), gate.Question{})
			return fmt.Sprint(err, v.Err() != nil, len(v.Warnings))
		}
		if got := judge(list, "up") + judge(list, "down") + judge(list+".json", "up"); got != "<nil> false 0<nil> true 0<nil> false 1" {
			t.Errorf("healthy servers, dead ones, and no list: %s", got)
		}
	})
}

// A check with path = "vip" has a result only while the kernel has its virtual service.
func TestRehearseOpensCheckPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		b := allUp(t, parseIn(t, dir, strings.Replace(pathFile, "vip", "direct", 1)))
		next := parseIn(t, dir, pathFile)
		for _, r := range next.Virtuals[0].Reals { // so that no packet is sent
			r.Check.Type, r.Check.File = checker.File, answerFile(t, dir, "down")
		}
		if _, err := b.judge(next); err == nil {
			t.Error("the file is accepted")
		}
		time.Sleep(3 * time.Second)
		if state := have(t, b.kernel).State; len(state) != 1 {
			t.Errorf("afterwards, the kernel has %v", state)
		}
	})
}

func (b *bench) judge(file *config.Config) (tried bool, _ error) {
	v, err := b.d.Judge(b.t.Context(), file, gate.Question{})
	return v.Tried, errors.Join(err, v.Err())
}
