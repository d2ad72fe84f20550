package discovery

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/state"
)

// answers is a source that returns one answer after another, and the last one
// for ever.
type answers struct {
	details
	lists []string
}

func (a *answers) Find(context.Context) ([]Server, time.Duration, error) {
	next := a.lists[0]
	if len(a.lists) > 1 {
		a.lists = a.lists[1:]
	}
	if next == "error" {
		return nil, time.Second, errors.New(next)
	}
	return servers(next), time.Second, nil
}

func configOf(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

const web = `
[[virtual]]
name = "web"
address = "192.0.2.10:80"
discover = { dns = "web.example.org", max = 3 }
[[virtual.real]]
address = "10.0.0.1"
weight = 7
`

// TestWatcher: the configuration always has the last good list, also after a
// restart and with another source, and a list that is too long is an error.
func TestWatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		cfg := configOf(t, web)
		run := func(lists ...string) (*Watcher, func()) {
			w := New(dir, slog.New(slog.DiscardHandler))
			w.newSource = func(config.Discover, []Found) source { return &answers{lists: lists} }
			w.Set(cfg)
			ctx, stop := context.WithCancel(t.Context())
			go func() { _ = w.Run(ctx) }()
			synctest.Wait()
			return w, func() { stop(); synctest.Wait() }
		}
		want := func(w *Watcher, want string) {
			t.Helper()
			merged, refused := w.Lists().Merge(cfg)
			if len(refused) > 0 {
				t.Errorf("refused: %+v", refused)
			}
			var got []string
			for _, r := range merged.Virtuals[0].Reals {
				got = append(got, strings.TrimSuffix(strings.TrimPrefix(r.Addr.String(), "10.0.0."), ":80"))
			}
			if strings.Join(got, " ") != want || merged.Virtuals[0].Reals[0].Weight != 7 {
				t.Errorf("real servers %v, want %s", got, want)
			}
		}
		w, stop := run("1 2 3", "1 2 3 4", "2 3")
		<-w.Changed()
		want(w, "1 2 3")
		time.Sleep(time.Second)
		<-w.Changed()
		want(w, "1 2 3")
		for _, l := range w.Lists() {
			if l.Error != "the list has 4 real servers; if that is right, write max = 4 or more" {
				t.Errorf("%q", l.Error)
			}
		}
		stop()

		w, stop = run("error")
		want(w, "1 2 3")
		stop()
		if err := os.WriteFile(state.Discovered.Path(dir), []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		w, stop = run("5 6", "7")
		want(w, "1 5 6")
		time.Sleep(1500 * time.Millisecond)
		want(w, "1 5 6 7") // 5 and 6 have vanished
		w.newSource = func(config.Discover, []Found) source { return &answers{lists: []string{"error", "8 9"}} }
		next := strings.Replace(web, "web.example.org", "www.example.org", 1)
		added := strings.NewReplacer(`"web"`, `"new"`, "192.0.2.10", "192.0.2.11").Replace(next)
		cfg = configOf(t, added+next)
		w.Set(cfg)
		want(w, "1 5 6 7")
		synctest.Wait()
		want(w, "1 5 6 7") // the new source fails
		time.Sleep(1500 * time.Millisecond)
		want(w, "1 8 9")
		w.Set(configOf(t, "[[vip]]\naddress = \"192.0.2.10\"\ninterface = \"lo\"\n"))
		time.Sleep(time.Minute) // nobody asks the source any more, and its goroutine ends
		stop()
	})
}

// TestMergeReports: what the director can't use of a list is a refusal, and a complete list may be empty.
func TestMergeReports(t *testing.T) {
	cfg, w := configOf(t, web), New(t.TempDir(), slog.New(slog.DiscardHandler))
	w.Set(cfg)
	v6 := Server{Addr: netip.MustParseAddrPort("[2001:db8::1]:80"), Weight: 1, Tier: 1}
	const unused = "IPv6 addresses such as 2001:db8::1 are not used, because the virtual service is IPv4"
	for _, tt := range []struct {
		servers        []Server
		complete       bool
		refused, notes string
		reals          int // with the one in the file
		awaits         bool
	}{
		{[]Server{v6}, false, skipped + unused, "", 1, true},
		{append(servers("2"), v6), false, "", unused, 2, false},
		{nil, false, "", unused, 2, false},
		{nil, true, "", "", 1, false},
	} {
		w.apply(t.Context(), sourceOf(*cfg.Virtuals[0].Discover), tt.servers, details{complete: tt.complete}, nil)
		if err := w.disk.Wait(time.Minute); err != nil { // apply doesn't wait for a slow disk
			t.Fatal(err)
		}
		stored, err := Stored(w.dir)
		merged, refused := stored.Merge(cfg)
		v, reasons := merged.Virtuals[0], ""
		for _, r := range refused {
			reasons += r.Reason
		}
		notes := strings.Join(stored.Of(v).Notes, "")
		if err != nil || reasons != tt.refused || notes != tt.notes || len(v.Reals) != tt.reals || v.AwaitsDiscovery() != tt.awaits {
			t.Errorf("%+v: %v, refused %q, notes %q, %d real servers, awaits %t", tt, err, reasons, notes, len(v.Reals), v.AwaitsDiscovery())
		}
	}
}

func TestNewSourceStartsWithTriedList(t *testing.T) {
	for _, tt := range []struct {
		list string
		age  time.Duration
		want int
	}{{"2 3", triedAge - time.Second, 2}, {"2 3", triedAge, 0}, {"2 3 4 5", 0, 0}, {"error", 0, 0}} {
		synctest.Test(t, func(t *testing.T) {
			cfg, w := configOf(t, web), New("", slog.New(slog.DiscardHandler))
			w.newSource = func(config.Discover, []Found) source { return &answers{lists: []string{tt.list}} }
			w.Try(t.Context(), cfg.Virtuals)
			time.Sleep(tt.age)
			w.Set(cfg)
			if got := w.Lists().Of(cfg.Virtuals[0]).Servers; len(got) != tt.want {
				t.Errorf("%+v: the source starts with %v", tt, got)
			}
		})
	}
}

func TestNameMadeFromAddressIsNone(t *testing.T) {
	for _, tt := range []struct{ name, addr, want string }{
		{"web1.node.consul", "10.0.0.5", "web1.node.consul"},
		{"ip-10-0-0-6", "10.0.0.5", "ip-10-0-0-6"},
		{"ip-10-0-0-5.ec2.internal", "10.0.0.5", ""},
		{"10.0.0.5:80", "10.0.0.5", ""},
		{"0A000005.addr.dc1.consul", "10.0.0.5", ""},
		{"2001-db8--5.web.default.svc", "2001:db8::5", ""},
		{"2001-0db8-0000-0000-0000-0000-0000-0005.pod", "2001:db8::5", ""},
	} {
		if got := idOf(tt.name, netip.MustParseAddr(tt.addr)); got != tt.want {
			t.Errorf("%s at %s: got the name %q, want %q", tt.name, tt.addr, got, tt.want)
		}
	}
}
