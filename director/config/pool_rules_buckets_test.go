package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestMoreRealServersThanBuckets(t *testing.T) {
	for _, tt := range []struct {
		scheduler string
		reals     int
		warns     bool
	}{{"sh", 256, false}, {"sh", 257, true}, {"dh", 257, true}, {"mh", 257, false}} {
		var file strings.Builder
		fmt.Fprintf(&file, "[[virtual]]\naddress = \"192.0.2.10:80\"\nscheduler = %q\n", tt.scheduler)
		for i := range tt.reals {
			fmt.Fprintf(&file, "[[virtual.real]]\naddress = \"10.0.%d.%d\"\n", i/200, 1+i%200)
		}
		_, warnings, err := Parse("a.toml", []byte(file.String()))
		if got := strings.Contains(fmt.Sprint(warnings), "1 of the 257 real servers get no clients"); err != nil || got != tt.warns {
			t.Errorf("%s with %d real servers: %v, %v", tt.scheduler, tt.reals, warnings, err)
		}
	}
}
