package manual

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestReadmeConfiguration: the README's whole file serves clients, and has the status that the README shows.
func TestReadmeConfiguration(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	webs[1].Close()
	f.StartReady(scenario.ShellBlock(t, "README.md", "whole-file"))
	lab.Eventually(t, "the director has the VIP, and both real servers have a verdict", func() bool {
		out, _ := f.Try("status")
		return f.HoldsVIP() && strings.Contains(out, "status 200") && strings.Contains(out, "connection refused")
	})

	shown := scenario.ShellBlock(t, "README.md", "whole-status")
	shown = regexp.MustCompile(`\b\d+s\b`).ReplaceAllString(shown, "…") // the columns SINCE and CHECK
	got, _ := f.Try("status")
	if difference := differs(strings.Split("…\n"+shown+"…", "\n"), got); difference != "" {
		t.Error(difference)
	}
	if _, err := f.Client.Get("http://"+farm.VIP4+"/", scenario.Patience); err != nil {
		t.Errorf("want an answer through the VIP, got %v", err)
	}
}
