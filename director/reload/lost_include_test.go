package reload

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestReloadKeepsIncludedFiles(t *testing.T) {
	const vip = "[[vip]]\naddress = \"192.0.2.10/32\"\ninterface = \"lo\"\n"
	for _, c := range []struct {
		name    string
		change  func(main, included string) error
		refused bool
	}{
		{"others can write it", func(_, included string) error { return os.Chmod(included, 0o666) }, true},
		{"its directory is gone", func(_, included string) error { return os.RemoveAll(filepath.Dir(included)) }, true},
		{"it is deleted", func(_, included string) error { return os.Remove(included) }, false},
		{"its pattern is removed", func(main, _ string) error { return os.WriteFile(main, []byte(vip), 0o644) }, false},
		{"a stray file appears", func(_, included string) error {
			stray := filepath.Join(filepath.Dir(included), "stray.toml")
			return errors.Join(os.WriteFile(stray, nil, 0o644), os.Chmod(stray, 0o666))
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			main := newFile(t, "include = [\"conf.d/*.toml\"]\n"+vip)
			included := filepath.Join(filepath.Dir(main), "conf.d", "web.toml")
			err := errors.Join(os.Mkdir(filepath.Dir(included), 0o755), os.WriteFile(included, []byte("[check]\nfall = 2\n"), 0o644))
			running, _, loadErr := config.Load(main)
			if err := errors.Join(err, loadErr, c.change(main, included)); err != nil {
				t.Fatal(err)
			}
			log := slog.New(slog.DiscardHandler)
			prepare := func(context.Context, *config.Config) error { return nil }
			r := New(Options{File: main, Running: running, Director: &loads{}, Prepare: prepare, Log: log})
			if err := r.apply(t.Context(), Request{}, &Result{}); (err != nil) != c.refused {
				t.Errorf("apply: %v, want a refusal: %t", err, c.refused)
			}
			onDisk, _, err := config.Load(main)
			if accepted, _ := LastAccepted(main, onDisk, err, log); (accepted != nil) != c.refused {
				t.Errorf("a restart takes the last accepted configuration: %t, want %t", accepted != nil, c.refused)
			}
		})
	}
}
