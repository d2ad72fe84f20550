package ldcommand

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParseLdirectordArgs(t *testing.T) {
	for line, want := range map[string]ldirectordArgs{
		"":                     {},
		"start":                {action: "start"},
		"web.cf try-restart":   {file: "web.cf", action: "try-restart"},
		"start stop":           {file: "start", action: "stop"},
		"web.cf status more":   {file: "web.cf", action: "status"},
		"web.cf begin":         {file: "web.cf"},
		"start -d":             {file: "start"},
		"--debug web.cf start": {debug: true, file: "web.cf", action: "start"},
		"-- -d start":          {file: "-d", action: "start"},
		"-dv":                  {debug: true, version: true},
		"-?":                   {help: true},
	} {
		if got, err := parseLdirectordArgs(strings.Fields(line)); got != want || err != nil {
			t.Errorf("%q: %+v, %v; want %+v", line, got, err, want)
		}
	}
	for _, option := range []string{"-x", "--deb", "-debug"} {
		if _, err := parseLdirectordArgs([]string{option, "start"}); err == nil {
			t.Errorf("%s is accepted", option)
		}
	}
}

func TestReadListen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ldirectord.cf.toml")
	if got, err := readBesideFile(path, readSmallFile); got != (besideFile{}) || err != nil {
		t.Errorf("without a file: %v, %v", got, err)
	}
	for _, tt := range []struct{ text, want, err string }{
		{text: "# nothing\n"},
		{text: "\ufeff[http]\r\nlisten = \":9118\"\r\n", want: ":9118"},
		{text: "[http]\nlisten = \"localhost\"\n", err: ":2: "},
		{text: "[http]\nlisten = :9118\n", err: "line 2"},
		{text: "listen = \":9118\"\n", err: "only listen in [http]"},
	} {
		if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readBesideFile(path, readSmallFile)
		if tt.err == "" && (got.HTTP.Listen != tt.want || err != nil) || tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err)) {
			t.Errorf("%q: %q, %v; want %q, %q", tt.text, got.HTTP.Listen, err, tt.want, tt.err)
		}
	}
}
