package director_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailuresSurviveReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile)
		s.answer(1, closed, 0)
		time.Sleep(time.Minute)
		s.reload(deployFile + "check = { type = 'http' }")
		s.reload(strings.Replace(deployFile, "10.0.0.1", "10.0.0.4", 1))
		s.reload(deployFile)
		time.Sleep(time.Minute)
		if got := s.firstReal().Failures; got != 1 {
			t.Errorf("%d failures, want 1", got)
		}
	})
}

func TestSpareRealServers(t *testing.T) {
	for _, tt := range []struct {
		name, keys, first, second string
		want                      []bool
	}{
		{"plain", "", "", "", []bool{false, false}},
		{"a backup", "", "", ", tier = 2", []bool{false, true}},
		{"a canary", "", "", ", weight = 0", []bool{false, true}},
		{"the first tier has weight 0", "", ", weight = 0", ", tier = 2", []bool{true, false}},
		{"one writer", "exclusive = true", "", "", []bool{false, true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := runSite(t, "[[virtual]]\naddress = '192.0.2.10:80'\n"+
				"real = [{ address = '10.0.0.1'"+tt.first+" }, { address = '10.0.0.2'"+tt.second+" }]\n"+tt.keys)
			time.Sleep(time.Minute)
			var got []bool
			for _, r := range s.d.Status(t.Context()).Virtuals[0].Reals {
				got = append(got, r.Spare)
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("%s: spare are %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}
