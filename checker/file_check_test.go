package checker

import (
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFile(t *testing.T) {
	dir := t.TempDir()
	for _, tt := range []struct {
		name, content string
		want          Result
	}{
		{"weight", "50%\nmore\n", Result{OK: true, HasWeight: true, Percent: 50, Reason: "FILE has 50%"}},
		{"down", "down # disk full", Result{Reason: "FILE has down: disk full"}},
		{"empty", "", Result{OK: true, HasWeight: true, Percent: 100, Reason: "FILE has up"}},
		{"wrong", "half\n", Result{Reason: `FILE has "half"; expected one of up, ready, drain, maint, down, fail, stopped and "75%"`}},
		{"missing", "", Result{OK: true, HasWeight: true, Percent: 100, Reason: "FILE does not exist: full weight"}},
		{"directory", "", Result{Void: true, Reason: "read FILE: is a directory"}},
	} {
		file := filepath.Join(dir, tt.name)
		var err error
		switch tt.name {
		case "missing":
		case "directory":
			err = os.Mkdir(file, 0o755)
		default:
			err = os.WriteFile(file, []byte(tt.content), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		r := Once(t.Context(), Spec{Type: File, File: file, Target: netip.MustParseAddrPort("192.0.2.1:80")}, nil, io.Discard)
		got := Result{OK: r.OK, Void: r.Void, HasWeight: r.HasWeight, Percent: r.Percent, Reason: strings.ReplaceAll(r.Reason, file, "FILE")}
		if got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
