package director_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestOldDeadline: lb2 is stopped during a drain, and starts after its deadline.
func TestOldDeadline(t *testing.T) {
	quiet := map[string]uint32{real1: 0, real2: 5}
	out := map[string]uint32{real2: 5}
	in := map[string]uint32{real1: 3, real2: 5}
	for _, tt := range []struct {
		name, holder         string
		canceled, gone, mute bool // about lb1
		third                bool // lb3 has not received the enable either
		want                 map[string]uint32
	}{
		{name: "standby, canceled", holder: "lb1", canceled: true, want: in},
		{name: "holder, canceled", holder: "lb2", canceled: true, want: in},
		{name: "standby", holder: "lb1", want: out},
		{name: "holder", holder: "lb2", want: out},
		{name: "standby, alone", holder: "lb1", canceled: true, gone: true, want: quiet},
		{name: "standby, no answer", holder: "lb1", canceled: true, mute: true, want: quiet},
		{name: "standby beside another that is out of date", holder: "lb1", canceled: true, gone: true, third: true, want: quiet},
		{name: "holder, alone", holder: "lb2", canceled: true, gone: true, want: out},
		{name: "holder, no answer", holder: "lb2", canceled: true, mute: true, want: out},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newSegment()
				dirs := map[string]string{"lb1": t.TempDir(), "lb2": t.TempDir(), "lb3": t.TempDir()}
				cfg := func(name string) *config.Config {
					c := webConfig(true)
					c.Director.StateDir = dirs[name]
					return c
				}
				all := directors(t, net, cfg, "lb1", "lb2")
				all["lb1"].kernel.Count(pair(web1), table.Counters{Active: 1})
				all["lb1"].ask(override.Drain, real1, time.Minute)
				_ = all["lb2"].stop()
				net.set(func() { net.gone["lb2"] = true })
				if tt.canceled {
					all["lb1"].ask(override.Enable, real1, 0)
				}
				time.Sleep(2*time.Minute + 300*time.Millisecond)

				if tt.mute {
					_ = all["lb1"].stop()
					net.set(func() { net.serve["lb1"] = func(context.Context, []byte) []byte { return nil } })
				}
				net.set(func() { net.gone = map[string]bool{"lb1": tt.gone} })
				if tt.third {
					directors(t, net, cfg, "lb3")
				}
				two := directors(t, net, cfg, "lb2")["lb2"]
				two.want("at the start", quiet)
				two.kernel.Count(pair(web1), table.Counters{Active: 1})
				net.set(func() { net.holder = tt.holder })
				time.Sleep(5 * time.Second)
				two.want("5 s later", tt.want)
			})
		})
	}
}
