package host

import "testing"

func TestParseIPVSEndpoint(t *testing.T) {
	const invalid = "invalid AddrPort"
	for text, want := range map[string]string{
		"C0A80065:0050": "192.168.0.101:80",
		"[fd00:0000:0000:0000:0000:0000:0000:0101]:01BB": "[fd00::101]:443",
		"fd00:0000:0000:0000:0000:0000:0000:0101:01BB":   "[fd00::101]:443",
		"":                    invalid,
		"0050":                invalid,
		"LocalAddress:Port":   invalid,
		"C0A80065:50":         invalid,
		"C0A80065:0050x":      invalid,
		"C0A800:0050":         invalid,
		"C0A80065x:0050":      invalid,
		"192.168.0.101:0050":  invalid,
		"[fe80::1%eth0]:0050": invalid,
	} {
		if got := ParseIPVSEndpoint([]byte(text)).String(); got != want {
			t.Errorf("%q: want %s, got %s", text, want, got)
		}
	}
}
