package ansible

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestExampleUpdateKeepsIpvsd runs the script of update.yml with an apt that has its own files and only simulates.
func TestExampleUpdateKeepsIpvsd(t *testing.T) {
	tasks, err := os.ReadFile("../../deploy/ansible/update.yml")
	if err != nil {
		t.Fatal(err)
	}
	_, script, _ := strings.Cut(string(tasks), "cmd: |\n")
	script, _, _ = strings.Cut(script, "  environment:")

	dir, installed, offered := t.TempDir(), "", ""
	for _, name := range []string{"ipvsd", "other"} {
		common := "Package: " + name + "\nArchitecture: all\nMaintainer: none\nDescription: none\n"
		installed += common + "Version: 1\nStatus: install ok installed\n\n"
		offered += common + "Version: 2\nFilename: none.deb\nSize: 1\n\n"
	}
	settings := fmt.Sprintf(`Dir %[1]q; Dir::State %[1]q; Dir::State::status "%[1]s/status"; Dir::Cache %[1]q; Dir::Etc %[1]q;
APT::Get::Simulate "true";`, dir)
	for name, text := range map[string]string{
		"status": installed, "Packages": offered, "sources.list": "deb [trusted=yes] file:" + dir + " ./\n", "apt.conf": settings,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("sh", "-c", `mkdir -p "$DPKG_ADMINDIR/lists/partial" "$DPKG_ADMINDIR/archives/partial"`+"\n"+script)
	cmd.Env = []string{"PATH=/usr/bin", "LC_ALL=C", "APT_CONFIG=" + dir + "/apt.conf", "DPKG_ADMINDIR=" + dir}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "\nInst other ") || strings.Contains(string(out), "\nInst ipvsd ") {
		t.Errorf("%v\n%s", err, out)
	}
}
