package rollout

import (
	"os"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/reload"
)

func (net *network) with(f func()) { net.mu.Lock(); defer net.mu.Unlock(); f() }

func (n *node) runs(rest string) bool {
	return n.files.o.Reloader.State().File == config.SharedHash([]byte(n.text(rest)))
}

// A director is off at the confirmation. It starts after the deadline without a network, and the others have been restarted.
func TestMissedConfirmation(t *testing.T) {
	withDirectors(t, func(net *network) {
		late := net.nodes["lb3"]
		net.apply(time.Minute)
		net.with(func() { late.kill(); late.cut = true })
		if a, err := net.nodes["lb1"].files.Confirm(net.t.Context(), reload.Request{}); err != nil || a.Error != "" {
			t.Fatalf("confirm: %+v, %v", a, err)
		}
		for _, n := range net.nodes {
			net.with(n.kill)
		}
		time.Sleep(time.Hour)
		for _, n := range net.nodes {
			n.start()
		}
		if time.Sleep(time.Hour); !late.runs(oldFile) {
			t.Error("it runs a file that may lock everybody out")
		}
		net.with(func() { late.cut = false })
		time.Sleep(compareInterval + time.Second)
		net.have("in contact", newFile)
		time.Sleep(time.Hour)
		net.have("later", newFile)
	})
}

// Nobody has confirmed the file, and an operator loads it on one director after the start.
func TestExpiredEverywhere(t *testing.T) {
	for name, c := range map[string]struct {
		after   time.Duration
		request reload.Request
	}{
		"on trial, at once":     {0, reload.Request{Confirm: time.Minute}},
		"after all have agreed": {time.Minute, reload.Request{}},
	} {
		t.Run(name, func(t *testing.T) {
			withDirectors(t, func(net *network) {
				net.apply(time.Minute)
				for _, n := range net.nodes {
					net.with(n.kill)
				}
				time.Sleep(time.Hour)
				for _, n := range net.nodes {
					n.start()
				}
				time.Sleep(c.after)
				net.have("after the start", oldFile)
				one := net.nodes["lb1"]
				if err := os.WriteFile(one.file, []byte(one.text(newFile)), 0o644); err != nil {
					t.Fatal(err)
				}
				if a, err := one.files.o.Reloader.Apply(net.t.Context(), c.request); err != nil || a.Error != "" {
					t.Fatalf("apply: %+v, %v", a, err)
				}
				if time.Sleep(time.Hour); !net.nodes["lb2"].runs(oldFile) || !net.nodes["lb3"].runs(oldFile) {
					t.Error("another director has followed")
				}
			})
		})
	}
}
