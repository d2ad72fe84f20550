package config

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
)

func TestNoteForRADIUSLogin(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("shared"), 0o600); err != nil {
		t.Fatal(err)
	}
	const file = "[[virtual]]\naddress = '192.0.2.10:1812'\nprotocol = 'udp'\nreal = ['192.0.2.11']\n" +
		"check = { type = 'radius', secret_file = %q%s }\n"
	for login, want := range map[string]bool{"": false, fmt.Sprintf(", login = 'probe', password_file = %q", secret): true} {
		text := fmt.Appendf(nil, file, secret, login)
		own, _, err := Parse("ipvsd.toml", text)
		if err != nil {
			t.Fatal(err)
		}
		converted, _, err := ParseConverted(Converted{
			File: "ldirectord.cf", TOML: text,
			Line: func(line int) int { return line }, Check: func(int, netip.AddrPort, *checker.Spec) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, cfg := range []*Config{own, converted} {
			if got := cfg.Note != nil && strings.Contains(cfg.Note.String(), cfg.File+":1: note: the radius check"); got != want {
				t.Errorf("%s with %q: got the note %v, want one: %t", cfg.File, login, cfg.Note, want)
			}
		}
	}
}
