package main

import (
	"bytes"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
)

// TestRunAs: root's own files are closed for another user, only within f.
func TestRunAs(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	closed := filepath.Join(dir, "closed")
	if err := os.WriteFile(closed, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	readable := func() bool {
		_, err := os.ReadFile(closed)
		return err == nil
	}
	other, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	root, inside := os.Geteuid() == 0, false
	err = rights.RunAs(rights.AccountOf(other), func() { inside = readable() })
	if inside || (err == nil) != root { // others than root can't take another user's rights
		t.Errorf("readable for nobody: %v, %v", inside, err)
	}
	if !readable() {
		t.Error("the other threads changed, too")
	}
}

// TestDirectorRights: what the unit hides is an error, though root sees it.
func TestDirectorRights(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ipvsd.toml")
	text := "[cluster]\nname = \"a\"\nlisten = \"127.0.0.1\"\n[cluster.hooks]\nactive = \"/root/moved\"\nstandby = \"/bin/true\"\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	_, err := (&env{stderr: &out}).report(rightsOf("User=\nProtectHome=yes\nPrivateTmp=yes\n").LoadText(file, []byte(text)))
	if err == nil || !strings.Contains(out.String(), "ipvsd.service hides /root from the director") || strings.Contains(out.String(), "standby: ipvsd.service") {
		t.Errorf("%v\n%s", err, &out)
	}
}
