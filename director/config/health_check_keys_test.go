package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func loadWithCheck(t *testing.T, defaults, protocol, check string) (*Config, []Warning) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "ipvsd.toml")
	text := fmt.Sprintf(`check = { %s }
[[virtual]]
address = "192.0.2.10:5060"
protocol = %q
check = { %s }
real = [{ address = "192.0.2.11", check = { timeout = "1s" } }]
`, defaults, protocol, check)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, warnings, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, warnings
}

// TestDefaultsThatDontApply: status in [check] is for HTTP, and proxy_protocol for TCP.
func TestDefaultsThatDontApply(t *testing.T) {
	for _, tt := range []struct{ protocol, check, status, proxy string }{
		{"tcp", `type = "http"`, "204", "v2"},
		{"tcp", `type = "sip"`, "", "v2"},
		{"udp", `type = "sip", status = "200-299"`, "200-299", ""},
		{"udp", `type = "connect"`, "", ""},
	} {
		cfg, _ := loadWithCheck(t, `status = 204, proxy_protocol = "v2"`, tt.protocol, tt.check)
		if c := cfg.Virtuals[0].Reals[0].Check; c.Status != tt.status || c.ProxyProtocol != tt.proxy {
			t.Errorf("%+v: status %q, proxy_protocol %q", tt, c.Status, c.ProxyProtocol)
		}
	}
}

func TestPasswordWithSpace(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	for password, want := range map[string]string{"s3cret \n": "ends with a space", "\u00a0s3cret": "begins with a space", "s3 cret\n\n": ""} {
		if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
		_, warnings := loadWithCheck(t, "", "tcp", fmt.Sprintf(`type = "pop", login = "a", password_file = %q`, file))
		if got := fmt.Sprint(warnings); !strings.Contains(got, want) || strings.Contains(got, "cret") || (want == "") != (len(warnings) == 0) {
			t.Errorf("%q: %s", password, got)
		}
	}
}
