package host

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestMerged(t *testing.T) {
	type dump struct {
		entries string
		err     error
	}
	interrupted := netlink.ErrDumpInterrupted
	for name, tt := range map[string]struct {
		dumps []dump // the last one repeats
		want  dump
	}{
		"a whole dump":          {[]dump{{"a1 b1", nil}}, dump{"a1 b1", nil}},
		"a later whole dump":    {[]dump{{"a1 b1", interrupted}, {"b2", nil}}, dump{"b2", nil}},
		"never a whole dump":    {[]dump{{"a1 b1", interrupted}, {"b2 c2", interrupted}}, dump{"a1 b2 c2", nil}},
		"another kind of error": {[]dump{{"a1", interrupted}, {"", unix.EPERM}}, dump{"", unix.EPERM}},
	} {
		calls := 0
		got, err := Merged(func() ([]string, error) {
			d := tt.dumps[min(calls, len(tt.dumps)-1)]
			calls++
			return strings.Fields(d.entries), d.err
		}, func(entry string) byte { return entry[0] })
		if !slices.Equal(got, strings.Fields(tt.want.entries)) || !errors.Is(err, tt.want.err) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, tt.want)
		}
	}
}
