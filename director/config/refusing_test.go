package config

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
)

// testdata/good/refusing.toml shows that a TOML file gets no such warning.
func TestConvertedFileWarnsOfRefusedClients(t *testing.T) {
	const file = "[[virtual]]\naddress = '192.0.2.10:80'\nscheduler = 'mh'\npersistence = '5m'\nreal = ['192.0.2.11']\n"
	_, warnings, err := ParseConverted(Converted{
		File: "ldirectord.cf", TOML: []byte(file),
		Line: func(n int) int { return n }, Check: func(int, netip.AddrPort, *checker.Spec) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(warnings, func(w Warning) bool { return strings.Contains(w.Text, "mh-fallback") }) {
		t.Errorf("got %v, want a warning about mh-fallback", warnings)
	}
}
