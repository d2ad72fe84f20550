package realserver

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestStatusWithEarlierScript: the script of 0.6 causes a note until the next setup. A damaged one is still a problem.
func TestStatusWithEarlierScript(t *testing.T) {
	earlier, err := os.ReadFile("testdata/restore-0.6.sh")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, script string
		node         []string
		intact       bool
	}{
		{"ifupdown", string(earlier), ifupdownNode, true},
		{"networkd", string(earlier), networkdNode, true},
		{"cut short", string(earlier[:1000]), ifupdownNode, false},
		{"other VIPs", strings.Replace(string(earlier), "@ADDRESSES@", "192.0.2.1/32 dev lo", 1), ifupdownNode, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t, c.node...)
			expect := func(wantOK, wantNote bool) {
				t.Helper()
				r, err := h.Status(Goal{})
				if err != nil {
					t.Fatal(err)
				}
				if r.OK() != wantOK {
					t.Errorf("OK is %t, want %t: %v", r.OK(), wantOK, r.Missing)
				}
				if got := slices.ContainsFunc(r.Notes, func(f Finding) bool { return strings.Contains(f.What, "(0.6)") }); got != wantNote {
					t.Errorf("a note names 0.6: %t, want %t", got, wantNote)
				}
			}
			current := scriptText
			scriptText = c.script
			_, err := h.setup(t, many)
			scriptText = current
			if err != nil {
				t.Fatal(err)
			}
			_ = os.Remove(filepath.Join(h.Root, networkFile)) // 0.6 has none
			expect(c.intact, c.intact)
			if err := h.Setup(Goal{}); err != nil {
				t.Fatal(err)
			}
			expect(true, false)
		})
	}
}

// TestStatusWithScriptOf07: that script is no problem. It causes a note only where it can make a stanza fail.
func TestStatusWithScriptOf07(t *testing.T) {
	earlier, err := os.ReadFile("testdata/restore-0.7.sh")
	if err != nil {
		t.Fatal(err)
	}
	onlyIPv4 := many
	onlyIPv4.VIPs = many.VIPs[:1]
	for _, c := range []struct {
		name string
		node []string
		opts Options
		note bool
	}{
		{"ifupdown", ifupdownNode, many, true},
		{"ifupdown without IPv6", ifupdownNode, onlyIPv4, false},
		{"networkd", networkdNode, many, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t, c.node...)
			current := scriptText
			scriptText = string(earlier)
			_, err := h.setup(t, c.opts)
			scriptText = current
			if err != nil {
				t.Fatal(err)
			}
			r, err := h.Status(Goal{})
			if err != nil {
				t.Fatal(err)
			}
			if !r.OK() {
				t.Errorf("got the problems %v, want none", r.Missing)
			}
			if got := slices.ContainsFunc(r.Notes, func(f Finding) bool { return strings.Contains(f.What, "(0.7)") }); got != c.note {
				t.Errorf("a note names 0.7: %t, want %t", got, c.note)
			}
		})
	}
}

// TestStatusWithUnscopedScript: releases up to 0.12 wrote the VIPs without a scope.
func TestStatusWithUnscopedScript(t *testing.T) {
	for _, name := range []string{"restore-0.6.sh", "restore-0.7.sh", "../restore.sh"} {
		earlier, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		h, current := newHost(t, ifupdownNode...), scriptText
		scriptText = string(earlier)
		h.mustSetUp(t, many)
		scriptText = current
		path := filepath.Join(h.Root, scriptFile)
		script, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(script), " scope host", "")), 0o755); err != nil {
			t.Fatal(err)
		}
		r, err := h.Status(Goal{})
		if err != nil {
			t.Fatal(err)
		}
		if !r.OK() {
			t.Errorf("%s: got the problems %v, want none", name, r.Missing)
		}
	}
}
