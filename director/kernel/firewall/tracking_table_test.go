package firewall

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestTrackingIsFull(t *testing.T) {
	if TrackingIsFull(t.TempDir()) {
		t.Error("full without the module")
	}
	for _, c := range []struct {
		count, limit string
		want         bool
	}{
		{"5", "0", false},
		{"99000", "100000", false},
		{"99990", "100000", true},
		{"100000", "100000", true},
		{"100000", "200000", false},
	} {
		root := t.TempDir()
		err := os.CopyFS(root, fstest.MapFS{
			"net/netfilter/nf_conntrack_count": {Data: []byte(c.count)},
			"net/netfilter/nf_conntrack_max":   {Data: []byte(c.limit)},
		})
		if got := TrackingIsFull(root); err != nil || got != c.want {
			t.Errorf("%s of %s: %v, %v", c.count, c.limit, got, err)
		}
	}
}
