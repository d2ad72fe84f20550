package ldlog

import (
	"fmt"
	"log/syslog"
	"os"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestReview: config check accepts the files with which the daemon starts, and no others.
func TestReview(t *testing.T) {
	for _, tt := range []struct{ logfile, monitorfile, warning, err string }{
		{logfile: "local0"},
		{logfile: "LOG_DAEMON"},
		{logfile: "info", warning: "syslog as user"},
		{logfile: "ldirectord.log", warning: "syslog as user"},
		{logfile: "DIR/log", monitorfile: "DIR/checks"},
		{logfile: "DIR/missing/log", err: "there is no directory"},
		{logfile: "/dev/null/log", err: "there is no directory"},
		{logfile: "DIR", err: "it is a directory"},
		{monitorfile: "DIR/missing/checks", err: "there is no directory"},
	} {
		dir := t.TempDir()
		cfg := &config.Config{Ldirectord: &config.Ldirectord{LogFile: strings.Replace(tt.logfile, "DIR", dir, 1)}}
		if tt.monitorfile != "" {
			cfg.Ldirectord.Monitors = map[table.Pair]config.Monitor{{}: {File: strings.Replace(tt.monitorfile, "DIR", dir, 1)}}
		}
		warnings, err := Review(cfg, false)
		if (len(warnings) > 0) != (tt.warning != "") || !strings.Contains(fmt.Sprint(warnings), tt.warning) ||
			(err != nil) != (tt.err != "") || !strings.Contains(fmt.Sprint(err), tt.err) {
			t.Errorf("%+v: got %v and %v", tt, warnings, err)
		}
		if created, _ := os.ReadDir(dir); len(created) > 0 {
			t.Errorf("%+v: it created %v", tt, created)
		}
		if _, err := Review(cfg, true); err != nil {
			t.Errorf("%+v: for another machine: %v", tt, err)
		}
		if atStart := CheckFiles(cfg); (atStart == nil) != (err == nil) {
			t.Errorf("%+v: the start has %v", tt, atStart)
		}
	}
	if p, _ := facility("info").priority(); p != syslog.LOG_USER {
		t.Errorf("an unknown word has the facility %d", p)
	}
}
