package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/realserver"
	"github.com/ipvsd/ipvsd/test/statustest"
)

// printed returns both outputs of a command line.
func printed(args ...string) string {
	var out bytes.Buffer
	run(&env{stdout: &out, stderr: &out}, args)
	return out.String()
}

func TestHelpFits(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		path := strings.Fields(c.CommandPath())[1:]
		statustest.Fits80(t, c.CommandPath()+" -h", printed(append(path, "-h")...))
		help := printed(append([]string{"help"}, path...)...)
		statustest.Fits80(t, "help of "+c.CommandPath(), help)
		if strings.Contains(help, "true|false]") {
			t.Errorf("the help of %s shows values for a switch:\n%s", c.CommandPath(), help)
		}
		if words := strings.Join(strings.Fields(help), " "); !strings.Contains(words, strings.Join(strings.Fields(c.Long), " ")) {
			t.Errorf("the help of %s has lost words:\n%s", c.CommandPath(), help)
		}
		for _, sub := range c.Commands() {
			if !sub.Hidden {
				walk(sub)
			}
		}
	}
	for _, columns := range []string{"", "200"} {
		t.Setenv("COLUMNS", columns)
		walk(commandTree())
	}
}

func TestHelpHasEachCommandOnce(t *testing.T) {
	help := printed("--help")
	for _, c := range commandTree().Commands() {
		if n := strings.Count(help, "\n  "+c.Name()+" "); n != 1 && !c.Hidden {
			t.Errorf("%s stands %d times in commandGroups", c.Name(), n)
		}
	}
	if _, rest, _ := strings.Cut(help, "\n  "); !strings.HasPrefix(rest, "status ") {
		t.Errorf("status is not the first command:\n%s", help)
	}
}

func TestHelpNamesTheRecordOfThePackage(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "var/lib/ipvsd-realserver"), 0o755); err != nil {
		t.Fatal(err)
	}
	if help := printed("realserver", "setup", "-h"); !strings.Contains(help, realserver.DefaultRecord(root)) {
		t.Errorf("it lacks %s:\n%s", realserver.DefaultRecord(root), help)
	}
}

// Text fits the width that the user has set, and stays on one line in a pipe.
func TestErrorsFit(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ipvsd.toml")
	if err := os.WriteFile(file, []byte("[[virtual]]\naddress = \"192.0.2.10:80\"\nsheduler = \"rr\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"config", "check", "-c", file},
		{"config", "import"},
		{"status", "--socket", file + ".sock"},
		{"drain", "192.0.2.1", "--deadline", "30"},
		{"restart"},
	} {
		t.Setenv("COLUMNS", "")
		whole := printed(args...)
		t.Setenv("COLUMNS", "80")
		folded := printed(args...)
		statustest.Fits80(t, fmt.Sprint(args), folded)
		if whole == folded || !slices.Equal(strings.Fields(whole), strings.Fields(folded)) {
			t.Errorf("%q in a pipe:\n%sand with 80 columns:\n%s", args, whole, folded)
		}
	}
}

func TestOutputForProgramsIsNotFolded(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ipvsd.toml")
	if err := os.WriteFile(file, []byte("[[virtual]]\naddress = \"192.0.2.10:80\"\nreal = [{ address = \"192.0.2.11\" }]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"config", "reference"},
		{"completion", "bash"},
		{"firewall", "-c", file, "--format", "nftables"},
		{"status", "--nagios", "--socket", file + ".sock"},
		{"realserver", "status", "--json", "--vip", "192.0.2.10", "--root", t.TempDir()},
	} {
		t.Setenv("COLUMNS", "")
		whole := printed(args...)
		t.Setenv("COLUMNS", "30")
		if got := printed(args...); got != whole || slices.Contains(args, "--json") && !json.Valid([]byte(got)) {
			t.Errorf("%q depends on the width:\n%s", args, got)
		}
	}
}
