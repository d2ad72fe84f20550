package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestDoctorWithEveryCheck gives each check type a virtual service with each method, for TCP and UDP.
func TestDoctorWithEveryCheck(t *testing.T) {
	f := farm.New(t, 1)
	secret := f.Save("secret", "testing123")
	settings := map[string][]string{ // what a type needs, or what changes how it works
		"udp":        {", send = 'hello'", ", send = 'hello', expect = 'hello'"},
		"simpletcp":  {", send = 'hello', expect = 'hello'"},
		"dns":        {", request = 'example.com'"},
		"http_proxy": {", request = 'http://example.com/'"},
		"radius":     {fmt.Sprintf(", secret_file = %q", secret)},
		"file":       {fmt.Sprintf(", file = %q", f.Save("verdict", "up"))},
		"external":   {", command = ['/bin/true']"},
	}
	const service = "[[virtual]]\naddress = '192.168.0.105:%d'\nprotocol = %q\nforward = %q\n" +
		"real = ['192.168.0.101']\ncheck = { type = %q%s }\n"
	var file strings.Builder
	port := 1000
	for _, checkType := range checker.Types() {
		if settings[checkType] == nil {
			settings[checkType] = []string{""}
		}
		for _, keys := range settings[checkType] {
			for _, method := range []string{"dr", "nat", "tun"} {
				port++
				fmt.Fprintf(&file, service, port, "tcp", method, checkType, keys)
				fmt.Fprintf(&file, service, port, "udp", method, checkType, keys)
			}
		}
	}
	f.Write(file.String())
	if out, code := farm.TryOn(t, f.Host, "config", "check", "-c", f.Config()); code != 0 {
		t.Fatalf("a check type needs more settings:\n%s", out)
	}

	// Examine fails the test if a part of the doctor crashes.
	if scenario.Examine(t, f.Host, "-c", f.Config()).Reports("udp-source") {
		t.Error("the doctor reports replies from the wrong address, but no server replies")
	}
}
