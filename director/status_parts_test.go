package director_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

const partsFile = deployFile + `
[[virtual]]
name = "mail"
address = "192.0.2.10:25"
real = ["10.0.0.1", "10.0.0.4"]

[[virtual]]
name = "six"
address = "[2001:db8::10]:80"
real = [{ name = "web1", address = "2001:db8::1" }, "2001:db8::2"]
`

// largeFile has deployFile and n more virtual services with ten named real servers each.
func largeFile(n int) string {
	var text strings.Builder
	text.WriteString(deployFile)
	for i := range n {
		fmt.Fprintf(&text, "[[virtual]]\naddress = '192.0.2.20:%d'\n", 1000+i)
		for j := range 10 {
			fmt.Fprintf(&text, "[[virtual.real]]\nname = 'app%d-%d'\naddress = '10.1.%[1]d.%[2]d'\n", i, j+1)
		}
	}
	return text.String()
}

func listReals(s status.Status) string {
	var all []string
	for _, v := range s.Virtuals {
		text := v.Name
		for _, r := range v.Reals {
			text += " " + r.Address
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}

func TestStatusOfSelects(t *testing.T) {
	const web1 = "web 10.0.0.1:80; mail 10.0.0.1:25; six [2001:db8::1]:80"
	synctest.Test(t, func(t *testing.T) {
		b := allUp(t, parseIn(t, t.TempDir(), partsFile))
		for _, tt := range []struct{ reals, virtuals, want string }{
			{"", "", ""},
			{"web1", "", web1},
			{"web1:80", "", web1},
			{"10.0.0.1", "", web1},
			{"[2001:db8::1]:80", "", web1},
			{"web2 10.0.0.4:25", "", "web 10.0.0.2:80; mail 10.0.0.4:25"},
			{"web9", "", ""},
			{"web2", "mail", "web 10.0.0.2:80; mail"},
			{"web2", "news", "web 10.0.0.2:80"},
			{"web2", "192.0.2.10", listReals(b.d.Status(t.Context()))}, // it is ambiguous
		} {
			part := status.Part{Reals: strings.Fields(tt.reals), Virtuals: strings.Fields(tt.virtuals)}
			if got := listReals(b.d.StatusOf(t.Context(), part)); got != tt.want {
				t.Errorf("%+v: got %q, want %q", part, got, tt.want)
			}
		}
	})
}

func TestStatusOfAgreesWithStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := allUp(t, parseIn(t, t.TempDir(), "manage_addresses = false\n"+deployFile))
		b.keepWeb1Busy()
		b.request(override.Request{Wish: override.Drain, Deadline: time.Hour})
		synctest.Wait() // for the round that is due now
		whole := b.d.Status(t.Context())
		web := whole.Virtuals[0]
		want := status.Status{
			PID: whole.PID, Config: whole.Config, Kernel: whole.Kernel,
			Virtuals: []status.Virtual{{Name: web.Name, Service: web.Service, Ports: web.Ports, Reals: web.Reals[:2]}},
		}
		want.Config.Unmanaged = true
		if diff := cmp.Diff(want, b.d.StatusOf(t.Context(), status.Part{Reals: []string{"web1", "web2"}})); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestStatusOfDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inCluster := func(o *director.Options) { o.Cluster = new(sharedCluster) }
		b := runBench(t, ipvstest.New(), parseIn(t, t.TempDir(), deployFile), inCluster)
		for _, want := range []bool{true, false} {
			if got := b.d.StatusOf(t.Context(), status.Part{Director: want}).Cluster != nil; got != want {
				t.Errorf("has the cluster: got %t, want %t", got, want)
			}
		}
	})
}

// commandKey marks the context of a command, whose reads aren't those of the director's loop.
type commandKey struct{}

// countingKernel counts the real servers that commands read.
type countingKernel struct {
	table.Kernel
	reals *atomic.Int64
}

func (k countingKernel) Read(ctx context.Context, only ...table.ServiceKey) (table.Have, error) {
	have, err := k.Kernel.Read(ctx, only...)
	if ctx.Value(commandKey{}) != nil {
		for _, entry := range have.State {
			k.reals.Add(int64(len(entry.Reals)))
		}
	}
	return have, err
}

func (k countingKernel) ReadState(ctx context.Context) (table.State, error) {
	have, err := k.Read(ctx)
	return have.State, err
}

func TestCommandsReadOnlyTheirService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var read atomic.Int64
		counts := func(o *director.Options) { o.Kernel = countingKernel{o.Kernel, &read} }
		b := runBench(t, ipvstest.New(), parseIn(t, t.TempDir(), largeFile(5)), counts)
		b.says("", checker.Up)
		ctx := context.WithValue(t.Context(), commandKey{}, true)
		setWeight := override.RealRequest{Action: override.SetReal, Virtual: "web", Real: "web1", Weight: new(uint32(2))}
		for _, tt := range []struct {
			name string
			run  func()
			most int64 // web has 3 real servers, and the farm 53
		}{
			{"the note about another program", func() { b.d.StatusOf(ctx, status.Part{}) }, 0},
			{"drain --wait", func() { b.d.StatusOf(ctx, status.Part{Reals: []string{"web1"}}) }, 3},
			{"enable --wait", func() { b.d.Serving(ctx, batch(0, "web1")) }, 6},
			{"real set", func() { b.d.ChangeReal(ctx, setWeight, 0) }, 3},
			{"drain", func() { b.d.OverrideAll(ctx, override.Drain, batch(0, "web1")) }, 3},
			{"drain --keep", func() { b.d.OverrideAll(ctx, override.Drain, batch(1, "web2")) }, 9},
			{"enable", func() { b.d.OverrideAll(ctx, override.Enable, batch(0, "web1")) }, 3},
		} {
			tt.run()
			if got := read.Swap(0); got > tt.most {
				t.Errorf("%s: read %d real servers from the kernel, want at most %d", tt.name, got, tt.most)
			}
		}
	})
}

func TestActiveDirectorReadsOnlyTheAskedService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var read atomic.Int64
		net, all := newSegment(), map[string]*bench{}
		for _, name := range []string{"lb1", "lb2"} {
			cfg := parseIn(t, t.TempDir(), largeFile(5))
			cfg.Cluster = &config.Cluster{Name: name}
			all[name] = runBench(t, ipvstest.New(), cfg, func(o *director.Options) {
				o.Cluster, o.Kernel = &seat{net: net, name: name}, countingKernel{o.Kernel, &read}
			})
			all[name].says("", checker.Up)
		}
		answer := all["lb2"].d.Serving(context.WithValue(t.Context(), commandKey{}, true), batch(0, "web1"))
		if got, want := strings.Join(answer.Lines, "\n"), "web1 (10.0.0.1:80) of web gets clients on lb1"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got, want := read.Load(), int64(6); got != want {
			t.Errorf("the directors read %d real servers from their kernels, want %d", got, want)
		}
	})
}

func TestWaitingAllocatesNothingForOtherServers(t *testing.T) {
	allocations := func(services int) float64 {
		o := director.Options{Kernel: ipvstest.New(), Checks: newFakeChecks(), SysctlRoot: t.TempDir()}
		d := director.New(parseIn(t, t.TempDir(), largeFile(services)), o)
		return testing.AllocsPerRun(5, func() {
			d.StatusOf(t.Context(), status.Part{Reals: []string{"web1"}})
			d.Serving(t.Context(), batch(0, "web1"))
		})
	}
	const forLargerMaps = 20
	if got, most := allocations(100), allocations(0)+forLargerMaps; got > most {
		t.Errorf("with 1,000 more real servers: got %v allocations, want at most %v", got, most)
	}
}
