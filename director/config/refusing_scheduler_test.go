package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarningAboutRefusingScheduler(t *testing.T) {
	const service = "[[virtual]]\naddress = '192.0.2.10:80'\nscheduler = 'dh'\nreal = ['10.0.0.1', '10.0.0.2']\n"
	for keys, want := range map[string]bool{
		"":                        true,
		"quiescent = false":       false,
		"check = { type = 'on' }": false,
	} {
		_, warnings := mustParse(t, service+keys)
		if got := strings.Contains(fmt.Sprint(warnings), "refuses the clients"); got != want {
			t.Errorf("%q: got the warning: %t, want %t", keys, got, want)
		}
	}
}

func TestInvalidCheckGetsNoWarningAboutScheduler(t *testing.T) {
	_, warnings, err := Parse("f", []byte(virtualAt("192.0.2.10:80", `scheduler = "dh"`, `check.type = "htp"`)))
	if got := fmt.Sprint(err, warnings); strings.Contains(got, "refuses the clients") {
		t.Errorf("got %s, want only the error about the type", got)
	}
}
