package director_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
)

func TestReadyWithNewServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		list := filepath.Join(dir, "web.json")
		file := fmt.Sprintf("[[virtual]]\nname = 'web'\naddress = '192.0.2.10:80'\ndiscover = { file = %q }\n", list)
		lists := discovery.New(dir, slog.New(slog.DiscardHandler))
		var running sync.WaitGroup
		running.Go(func() { _ = lists.Run(t.Context()) })
		t.Cleanup(running.Wait)
		b := runBench(t, ipvstest.New(), parseIn(t, dir, file), func(o *director.Options) { o.Discovery = lists })
		publish := func(targets string) {
			if err := os.WriteFile(list, []byte(`[{"targets": [`+targets+`]}]`), 0o644); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		want := func(when string, reals int, ready bool) {
			t.Helper()
			synctest.Wait()
			if got := len(b.d.Config().Virtuals[0].Reals); got != reals {
				t.Fatalf("%s: got %d real servers, want %d", when, got, reals)
			}
			if got := b.d.Ready(); got != ready {
				t.Errorf("%s: ready is %t, want %t", when, got, ready)
			}
			if b.d.Status(t.Context()).Ready {
				t.Errorf("%s: the status is ready, although a server has no verdict", when)
			}
			b.says("", checker.Up)
			if !b.d.Ready() {
				t.Errorf("%s: not ready after the check", when)
			}
		}

		publish(`"10.0.0.1:80"`)
		want("the first list", 1, false)
		publish(`"10.0.0.1:80", "10.0.0.2:80"`)
		want("a later list", 2, true)
		b.d.Reload(t.Context(), parseIn(t, dir, file+"real = ['10.0.0.3']"), "test")
		want("a reload", 3, false)
		b.d.ChangeReal(t.Context(), override.RealRequest{Action: override.AddReal, Virtual: "web", Real: "10.0.0.4"}, 0)
		want("real add", 4, false)
	})
}
