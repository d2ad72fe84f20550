package config

import (
	"fmt"
	"strings"
	"testing"
)

const oneService = "[[virtual]]\naddress = \"192.0.2.10:80\"\nreal = [{ address = \"192.0.2.11\" }, { address = \"192.0.2.12\", weight = 2 }]\n"

// TestUnusedSettings adds lines to a file. It must still load, with one warning or none.
func TestUnusedSettings(t *testing.T) {
	const cluster = "[cluster]\njoin = [\"192.0.2.3\", \"192.0.2.4\"]\n"
	for lines, want := range map[string]string{
		"[webhook]":                                                  "nothing is sent",
		"[webhook]\ntimeout = '3s'":                                  "nothing is sent",
		"[webhook]\nurl = ''":                                        "nothing is sent",
		"[webhook]\nurl = 'https://a.test/b'":                        "",
		"[email]\nsmtp = 'mail.test'":                                "no mail is sent",
		"email = 'a@b.test'\n[email]\nsmtp = 'b'":                    "",
		"[email]\nrole_changes = true":                               "role_changes: has no effect",
		"[email]\nto = 'a@b.test'\nrepeat = '1h'\nonly = 'starting'": "repeat: has no effect",
		"[hooks]\ntimeout = '1m'":                                    "there is no hook",
		"[hooks]\ntimeout = '1m'\nreal_up = '/a'":                    "",
		"[hooks]\nreload = '/a'\nretries = 0\nretry_interval = '1s'": "retry_interval: has no effect",
		cluster + "hooks = { retries = 1 }":                          "there is no hook",
		cluster + "sync = { enabled = false, id = 5 }":               "id: has no effect",
		"[check]\nrequest = '/up'":                                   "request: has no effect",
		"check.type = 'http'\n[check]\nrequest = '/up'":              "",
		"scheduler = 'rr'":                                           "treats all weights above 0 alike",
		"scheduler_flags = ['flag-1']":                               "has no effect with scheduler",
		"check.proxy_protocol = 'none'":                              "",
		"check.proxy_protocol = false":                               "",
	} {
		_, warnings, err := Parse("a", []byte(oneService+lines))
		if err != nil || len(warnings) != min(len(want), 1) || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("%q: %v, %v; want %q", lines, err, warnings, want)
		}
	}
}

// TestAdviceKeepsMeaning has mistakes for which the nearest valid text means something else.
func TestAdviceKeepsMeaning(t *testing.T) {
	const vip = "[[vip]]\naddress = '192.0.2.10'\n"
	for lines, want := range map[string]string{
		vip + "gateway = '192.0.2.254'":                     `routes = ["default via`,
		vip + "netmask = '255.255.0.0'":                     "the netmask belongs to the address",
		vip + `routes = "10/8 dev a\n11/8 dev a"`:           "several entries need a list",
		"check.type = 'http2'":                              "http2 = true",
		"check.proxy_protocol = true":                       `write "v1" or "v2"`,
		"[[virtual]]\naddress = 'https://192.0.2.20/'":      `write "192.0.2.20:443"`,
		"[[virtual]]\naddress = 'https://[2001:db8::2]'":    `write "[2001:db8::2]:443"`,
		"[[virtual]]\naddress = 'https://192.0.2.20:8443/'": `write "192.0.2.20:8443"`,
	} {
		if _, _, err := Parse("a", []byte(oneService+lines)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", lines, err, want)
		}
	}
}
