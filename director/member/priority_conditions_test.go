package member

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
)

// TestFileFault: a tracked file has a number that lowers the priority.
func TestFileFault(t *testing.T) {
	for _, tt := range []struct {
		name, content string // "-": no file
		weight        int
		want          core.Fault // Text is a part of the text
	}{
		{"missing", "-", config.NumberInFile, core.Fault{}},
		{"empty", "\n", 0, core.Fault{}},
		{"zero", "0\n", 0, core.Fault{}},
		{"number", "30\n", config.NumberInFile, core.Fault{Text: `contains "30"`, Weight: 30}},
		{"as in keepalived", "-30", config.NumberInFile, core.Fault{Text: `contains "-30"`, Weight: 30}},
		{"ineligible", "-254", config.NumberInFile, core.Fault{Text: `contains "-254"`, Weight: 0}},
		{"from Windows", "\ufeff254\r\n\r\n", config.NumberInFile, core.Fault{Text: `contains "254"`, Weight: 0}},
		{"UTF-16", "\xff\xfe3\x000\x00\r\x00\n\x00", config.NumberInFile, core.Fault{Text: `contains "30"`, Weight: 30}},
		{"own weight", "1", 50, core.Fault{Text: `contains "1"`, Weight: 50}},
		{"own weight 0", "down", 0, core.Fault{Text: `contains "down"`, Weight: 0}},
		{"text", "down", config.NumberInFile, core.Fault{Text: "not a number", Weight: 1}},
		{"directory", "/", 0, core.Fault{Text: "not a regular file", Weight: 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "weight")
			var err error
			switch tt.content {
			case "-":
			case "/":
				err = os.Mkdir(path, 0o755)
			default:
				err = os.WriteFile(path, []byte(tt.content), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
			cfg := &config.Config{Cluster: &config.Cluster{Tracks: []config.Track{{Kind: config.TrackFile, File: path, Weight: tt.weight}}}}
			got := Faults(cfg, map[checker.ID]checker.State{}, linkIsUp, "")
			if tt.want == (core.Fault{}) {
				if len(got) != 0 {
					t.Errorf("got %v, want none", got)
				}
				return
			}
			if len(got) != 1 || got[0].Weight != tt.want.Weight || !strings.Contains(got[0].Text, tt.want.Text) {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}
