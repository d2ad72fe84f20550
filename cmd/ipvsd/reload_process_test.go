package main

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/api"
)

func TestSocketOf(t *testing.T) {
	for line, want := range map[string]string{
		"ipvsd director":                            api.DefaultSocket,
		"ipvsd director --shadow -c /etc/a.cf":      api.DefaultSocket,
		"ipvsd director --socket /run/a --shadow":   "/run/a",
		"ipvsd director --socket=/run/a":            "/run/a",
		"ipvsd director --socket=/run/a --socket b": "b",
	} {
		if got := socketOf(strings.Fields(line)); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}
