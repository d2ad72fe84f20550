package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNoteForRADIUSLogin(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("shared"), 0o600); err != nil {
		t.Fatal(err)
	}
	const file = "[[virtual]]\naddress = '192.0.2.10:1812'\nprotocol = 'udp'\nreal = ['192.0.2.11']\n" +
		"check = { type = 'radius', secret_file = %q%s }\n"
	login := fmt.Sprintf(", login = 'probe', password_file = %q", secret)
	for keys, want := range map[string]bool{"": false, login: true, login + ", unsigned_first = true": false} {
		cfg, _, err := Parse("ipvsd.toml", fmt.Appendf(nil, file, secret, keys))
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Note != nil && strings.Contains(cfg.Note.String(), "ipvsd.toml:1: note: the radius check"); got != want {
			t.Errorf("with %q: got the note %v, want one: %t", keys, cfg.Note, want)
		}
	}
}
