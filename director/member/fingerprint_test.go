package member

import (
	"os"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

// All numbers in this file are those that release 0.12 computes.

const fingerprintFile = `
[check]
type = "http"
request = "/ldirector.html"
receive = "Test Page"
headers = { X-Probe = "1" }
interval = "2s"
timeout = "1s"
rise = 2

[[virtual]]
name = "web"
address = "192.0.2.10:80"
scheduler = "wlc"
slow_start = "30s"

fallback = { address = "127.0.0.1:80" }

fail_open = { percent = 50, within = "30s", hold = "10m" }
damping = { falls = 3, within = "5m", calm = "2m" }
  [[virtual.real]]
  address = "192.0.2.21"
  weight = 5
  [[virtual.real]]
  address = "192.0.2.22:8080"
  forward = "nat"

[[virtual]]
fwmark = 7
family = "ipv6"
  [virtual.check]
  type = "connect"
  port = 25
  [[virtual.real]]
  address = "2001:db8::21"
`

// TestFingerprint: directors of different builds compare these numbers, so
// renaming a field must not change them.
func TestFingerprint(t *testing.T) {
	cfg, _, err := config.Parse("ipvsd.toml", []byte(fingerprintFile))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fingerprint(cfg), uint64(0x71fe4c7bd727edd8); got != want {
		t.Errorf("fingerprint %#x, want %#x", got, want)
	}
}

func TestFingerprintOfEachKey(t *testing.T) {
	text, err := os.ReadFile("testdata/fingerprint.toml")
	if err != nil {
		t.Fatal(err)
	}
	cfg, _, err := config.Parse("ipvsd.toml", text)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fingerprint(cfg), uint64(0x92c3b83be244bebb); got != want {
		t.Errorf("fingerprint %#x, want %#x", got, want)
	}
}

// TestFingerprintIgnoresDefaults has the keys whose defaults have changed.
func TestFingerprintIgnoresDefaults(t *testing.T) {
	for keys, want := range map[string]uint64{
		"protocol = 'udp'":                                               0x901fb21948f29e60,
		"protocol = 'udp'\nquiescent = false":                            0x96444285136eef16,
		"scheduler = 'sh'":                                               0xff17800bec0c971f,
		"scheduler = 'mh'\nscheduler_flags = ['mh-port']":                0x15e995b4e150c6e9,
		"scheduler = 'mh'\nscheduler_flags = ['mh-port', 'mh-fallback']": 0xd833fcc401805862,
		"exclusive = true":                                               0xf7026ebd4dcc712a,
		"exclusive = true\ncheck = { fall = 2 }":                         0x4bbd71a52feb3a01,
		"exclusive = true\ncheck = [{ port = 1, fall = 3 }, { port = 2 }, { port = 3, fall = 2 }]": 0x6b9e0380edc5b224,
	} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\naddress = '192.0.2.10:53'\nreal = ['192.0.2.21']\n"+keys))
		if err != nil {
			t.Fatal(err)
		}
		if got := fingerprint(cfg); got != want {
			t.Errorf("%q: fingerprint %#x, want %#x", keys, got, want)
		}
	}
}

// The UDP half counts as quiescent.
func TestFingerprintOfHTTP3(t *testing.T) {
	cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\naddress = '192.0.2.10:443'\nreal = ['192.0.2.21']\nprotocol = ['tcp', 'udp']"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fingerprint(cfg), uint64(0xe57f700a90f78adc); got != want {
		t.Errorf("fingerprint %#x, want %#x", got, want)
	}
}

// Release 0.12 has wlc there.
func TestFingerprintOfOnePacket(t *testing.T) {
	of := func(keys string) uint64 {
		const service = "[[virtual]]\naddress = '192.0.2.10:514'\nreal = ['192.0.2.21']\nprotocol = 'udp'\none_packet = true\n"
		cfg, _, err := config.Parse("ipvsd.toml", []byte(service+keys))
		if err != nil {
			t.Fatal(err)
		}
		return fingerprint(cfg)
	}
	if of("") != of("scheduler = 'wlc'") || of("") == of("scheduler = 'wrr'") {
		t.Error("the default scheduler doesn't count as wlc")
	}
}
