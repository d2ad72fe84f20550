package gate

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// judgeChangedChecks judges a file that changes all checks of a healthy farm. Each string stands for a virtual service
// s0, s1, ..., and each letter for the new check of a real server: it passes (p), fails (f) or hangs for 5 s (h).
func judgeChangedChecks(t *testing.T, services ...string) (v Verdict) {
	dir := t.TempDir()
	for _, answer := range []string{"up", "down"} {
		if err := os.WriteFile(filepath.Join(dir, answer), []byte(answer), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	file := func(check string) *config.Config {
		text := "[check]\n" + check + "\n"
		for i, reals := range services {
			text += fmt.Sprintf("[[virtual]]\nname = \"s%d\"\naddress = \"192.0.2.100:%d\"\nreal = [", i, 8000+i)
			for n := range reals {
				text += fmt.Sprintf(`"10.1.%d.%d",`, n/200, n%200+1)
			}
			text += "]\n"
		}
		return parse(t, text)
	}
	before := file(`type = "connect"`)
	now := &Now{Fingerprints: FingerprintsOf(before)}
	now.Facts = decide.NewFacts()
	now.Facts.Checks = decide.ChecksOf(before)
	for pair := range now.Fingerprints {
		now.Facts.Verdicts[config.CheckID(pair)] = checker.Up
	}
	now.Facts.Last = decide.Table(before, &now.Facts, table.Have{}, time.Now(), nil)
	g := New(now, file(fmt.Sprintf("type = \"file\"\nfile = %q", filepath.Join(dir, "up"))), Question{})
	letters := strings.Join(services, "")
	for i, c := range g.Checks {
		c.Spec.Mark = uint32(i + 1) // so it asks g.Path first
		if letters[i] != 'p' {
			c.Spec.File = filepath.Join(dir, "down")
		}
	}
	g.Path = func(ctx context.Context, s checker.Spec) error {
		if letters[s.Mark-1] == 'h' {
			worker.Sleep(ctx, 5*time.Second)
		}
		return ctx.Err()
	}
	synctest.Test(t, func(t *testing.T) { v = g.Judge(t.Context()) })
	return v
}

func TestServicesTakeTurns(t *testing.T) {
	v := judgeChangedChecks(t, "p"+strings.Repeat("h", 999), "ff")
	if err := v.Err(); err == nil || !strings.Contains(err.Error(), "s1 would lose all") {
		t.Errorf("got %v with the warnings %q, want a refusal for s1", err, v.Warnings)
	}
}

func TestProvenServiceGivesUpItsTurns(t *testing.T) {
	v := judgeChangedChecks(t, strings.Repeat("h", 150)+"p", "p"+strings.Repeat("h", 999), "p"+strings.Repeat("h", 999))
	if v.Err() != nil || len(v.Warnings) > 0 {
		t.Errorf("got %v with the warnings %q, want neither", v.Err(), v.Warnings)
	}
}

func TestUntriedServiceIsNamed(t *testing.T) {
	v := judgeChangedChecks(t, slices.Repeat([]string{"h"}, 4*triedAtOnce)...)
	want := fmt.Sprintf("s%d was not tested, because the other checks took too long", 4*triedAtOnce-1)
	if !slices.Contains(v.Warnings, want) {
		t.Errorf("got the warnings %q, want %q", v.Warnings, want)
	}
}
