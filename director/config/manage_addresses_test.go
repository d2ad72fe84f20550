package config

import (
	"slices"
	"strings"
	"testing"
)

func TestManageAddresses(t *testing.T) {
	const virtual = "[[virtual]]\naddress = \"192.0.2.10:80\"\n[[virtual.real]]\naddress = \"192.0.2.11\"\n"
	const key = "[director]\nmanage_addresses = false\n"
	before, _, err := Parse("a", []byte(virtual))
	if err != nil {
		t.Fatal(err)
	}
	after, _, err := Parse("a", []byte(key+virtual))
	if err != nil {
		t.Fatal(err)
	}
	if got := Diff(before, after); !slices.Equal(got, []string{"[director] manage_addresses true -> false"}) {
		t.Errorf("%q", got)
	}
	for table, want := range map[string]string{
		"[[vip]]\naddress = \"192.0.2.10\"\ninterface = \"eth0\"\n": "a:3: [[vip]] adds a VIP, but manage_addresses = false in line 2",
		"[cluster]\njoin = [\"192.0.2.1\", \"192.0.2.2\"]\n":        "a:3: [cluster] moves the VIPs between directors, but",
	} {
		if _, _, err := Parse("a", []byte(key+table+virtual)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}
