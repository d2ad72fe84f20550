package sysctl

import (
	"slices"
	"testing"
)

func TestPortReuse(t *testing.T) {
	plain, tracked := KernelFeatures{KernelMajor: 6}, KernelFeatures{KernelMajor: 6, Conntrack: true}
	for name, tt := range map[string]struct {
		setting  Setting
		accepted []string // the first is set
	}{
		"dr":                       {portReuse(plain, true, true), []string{"3", "2"}},
		"nat":                      {portReuse(plain, false, true), []string{"1", "2", "3"}},
		"dr, not managed":          {portReuse(plain, true, false), []string{"1", "2", "3"}},
		"conntrack":                {portReuse(tracked, true, true), []string{"1", "2"}},
		"conntrack, not managed":   {portReuse(tracked, true, false), []string{"1", "2", "3"}},
		"conntrack and old kernel": {portReuse(KernelFeatures{KernelMajor: 5, KernelMinor: 4, Conntrack: true}, true, true), []string{"0"}},
	} {
		if tt.setting.Value != tt.accepted[0] {
			t.Errorf("%s: mode %s, want %s", name, tt.setting.Value, tt.accepted[0])
		}
		for _, mode := range []string{"", "0", "1", "2", "3"} {
			if got := tt.setting.Accepts(mode); got != slices.Contains(tt.accepted, mode) {
				t.Errorf("%s: accepts %q: %t", name, mode, got)
			}
		}
	}
}
