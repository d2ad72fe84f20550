package discovery

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/state"
)

const usualMax = 1000

// ask returns what a source finds, and how many MB it allocates for that in all.
func ask(ctx context.Context, d config.Discover) (list List, mb float64) {
	var before, after runtime.MemStats
	d.Max = usualMax
	runtime.ReadMemStats(&before)
	source := newSource(d, nil)
	servers, _, err := source.Find(ctx)
	list = list.update(servers, source.lastDetails(), err, time.Now())
	runtime.ReadMemStats(&after)
	return list, float64(after.TotalAlloc-before.TotalAlloc) / 1e6
}

// targets returns usualMax elements of a list, each with one real server and n labels.
func targets(element, label string, n int) string {
	var list, labels strings.Builder
	for i := range n {
		fmt.Fprintf(&labels, label, i)
	}
	for i := range usualMax {
		fmt.Fprintf(&list, element, i/250, i%250+1, labels.String())
	}
	return list.String()
}

// costlyList is a list, the beginning of its error ("": it is accepted), and how many MB it may allocate,
// also with the race detector.
type costlyList struct {
	name, text, want string
	mb               float64
}

func costlyLists() []costlyList {
	const (
		json, yaml, items = 5_000_000, 1_250_000, 36_000 // just below the limits for usualMax
		good              = `{"targets": ["10.0.0.1"]`
		label             = `__meta_kubernetes_pod_label_%02d`
	)
	x := strings.Repeat
	labelled := targets(`{"targets": ["10.0.%d.%d:80"], "labels": {%s"weight": "2"}},`, `"`+label+`": "`+x("v", 40)+`",`, 60)
	laughs := "- &a0 {labels: {}}\n"
	for i := range 15 {
		laughs += fmt.Sprintf("- &a%d {<<: [%s]}\n", i+1, x(fmt.Sprintf("*a%d,", i), 9))
	}
	return []costlyList{
		{"16 MB of elements.json", "[" + x("{},", 5_500_000) + "{}]", "the list has more than 5024 KiB", 1},
		{"15 MB in a target.json", `[{"targets": ["` + x("A", 15_000_000) + `"]}]`, "the list has more than 5024 KiB", 1},
		{"8 MB of elements.yml", "[" + x("a,", 4_000_000) + "a]", "the list has more than 1256 KiB", 1},

		{"many labels.json", "[" + labelled + "{}]", "", 45},
		{"many labels.yml", targets("- targets:\n  - 10.0.%d.%d:80\n  labels:\n%s", "    "+label+": web-1\n", 28), "", 45},

		{"elements.json", "[" + x("{},", json/3) + good + "}]", "", 45},
		{"one target.json", `[{"targets": ["` + x("A", json) + `"]}]`, `"AAAA`, 70},
		{"one label.json", "[" + good + `, "labels": {"a": [` + x("[],", json/3) + "1]}}]", "", 70},
		{"one weight.json", "[" + good + `, "labels": {"weight": [` + x("[],", json/3) + "1]}}]", `"10.0.0.1": label weight = "[[],`, 70},
		{"one key.json", "[" + good + `, "` + x("\xff", json) + `": 1}]`, "", 150},
		{"targets.json", `[{"targets": [` + x(`"::1",`, 100_000) + `"::1"]}]`, "the list has 100001 real servers", 45},
		{"deep.json", x("[", json), "line 1: exceeded max depth", 45},

		{"elements.yml", "[" + x("a,", yaml/2) + "a]", "the list has more than 36096 keys", 10},
		{"comments.yml", x("#\n\n", yaml/3), "the list has more than 36096 keys", 10},
		{"keys.yml", "[" + good + ", " + x("a,", items) + "}]", "", 50},
		{"anchors.yml", "[" + good + ", " + x("&a !t a: &b !t b,", items/2) + "b: " + x("b", yaml-10*items) + "}]", "", 50},
		{"pairs.yml", "[" + x(`&a !t "":&b !t b,`, items) + good + "}]", "", 50},
		{"deep.yml", x("[", items), "yaml: exceeded max depth", 50},
		{"deep blocks.yml", x("- ", 9000), "line 1: an unexpected list", 50},
		{"aliases.yml", "[&a {targets: [" + x("~,", items/2) + "]}" + x(",*a", items/2) + "]", "the YAML aliases", 50},
		{"merges.yml", laughs, "the YAML aliases", 10},
		{"circle.yml", "- &a {<<: *a}", "the YAML aliases", 1},
		{"tags.yml", "%TAG !e! " + x("t", 100_000) + "\n---\n[" + x("!e!a a,", 1000) + "]", "the list has the directive", 1},
		{"one anchor.yml", "*" + x("a", yaml), "yaml: unknown anchor", 45},
	}
}

// TestCostOfLists: no list costs much, whether it is accepted or not, and errors are short.
func TestCostOfLists(t *testing.T) {
	dir := t.TempDir()
	for _, tt := range costlyLists() {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(dir, tt.name)
			if err := os.WriteFile(path, []byte(tt.text), 0o644); err != nil {
				t.Fatal(err)
			}
			list, mb := ask(t.Context(), config.Discover{File: path})
			t.Logf("%s: %d bytes, %.1f MB", tt.name, len(tt.text), mb)
			if !strings.HasPrefix(list.Error, tt.want) || (tt.want == "") != (len(list.Servers) > 0) || len(list.Error) > 400 || mb > tt.mb {
				t.Errorf("%s: %.1f MB, error %.500q; want %v MB, %q", tt.name, mb, list.Error, tt.mb, tt.want)
			}
		})
	}
}

func TestCostOfHTTP(t *testing.T) {
	chunk := []byte(strings.Repeat(" ", 64<<10))
	var packed bytes.Buffer // gzip streams can follow each other. Packing all of them would take seconds of the request's time.
	z := gzip.NewWriter(&packed)
	_, _ = z.Write(chunk)
	_ = z.Close()
	fill := func(w io.Writer, chunk []byte) {
		for range 400 {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/list":
			_, _ = io.WriteString(w, `[{"targets": ["10.0.0.1:80"]}]`)
		case "/here":
			http.Redirect(w, r, "/list", http.StatusFound)
		case "/elsewhere": // the same server by another name
			http.Redirect(w, r, "http://"+strings.Replace(r.Host, "127.0.0.1", "localhost", 1)+"/list", http.StatusFound)
		case "/circle":
			http.Redirect(w, r, "/circle", http.StatusFound)
		case "/location":
			w.Header().Set("Location", "%"+strings.Repeat("x", 30_000))
			w.WriteHeader(http.StatusFound)
		case "/header":
			w.Header().Set("X", strings.Repeat("x", 100_000))
		case "/announced":
			w.Header().Set("Content-Length", "16000000")
		case "/chunks":
			fill(w, chunk)
		case "/compressed":
			w.Header().Set("Content-Encoding", "gzip")
			fill(w, packed.Bytes())
		}
	}))
	defer server.Close()
	const large = "the list has more than 5024 KiB"
	for path, want := range map[string]string{
		"/here": "", "/elsewhere": `another host, "localhost"`, "/circle": "10 redirects", "/location": "Location",
		"/header": "headers exceeded", "/announced": large, "/chunks": large, "/compressed": large,
	} {
		list, mb := ask(t.Context(), config.Discover{HTTP: server.URL + path})
		if !strings.Contains(list.Error, want) || (want == "") != (len(list.Servers) > 0) || len(list.Error) > 400 || mb > 45 {
			t.Errorf("%s: %.1f MB, error %.500q; want %q", path, mb, list.Error, want)
		}
	}
}

// TestCostOfDNS: two answers of ordinary size stand for a million real servers.
func TestCostOfDNS(t *testing.T) {
	var records strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&records, "_a.b. 1 IN SRV 1 1 %d h.b.\nh.b. 1 IN A 10.0.%d.%d\n", i+1, i/250, i%250+1)
	}
	list, mb := ask(t.Context(), config.Discover{DNS: "_a.b", Resolver: zone(t, records.String(), dns.RcodeSuccess)})
	if !strings.Contains(list.Error, "the list has at least") || mb > 10 {
		t.Errorf("%.1f MB, error %q", mb, list.Error)
	}
}

// TestLongStoredError: the state of a release that stored errors whole.
func TestLongStoredError(t *testing.T) {
	dir, source := t.TempDir(), config.Discover{DNS: "web.example.org"}
	list := List{}.update(servers("1 2"), details{}, nil, time.Now())
	list.Error = strings.Repeat("ä", 1<<20)
	if err := state.Discovered.Write(dir, Lists{source: list}.encode()); err != nil {
		t.Fatal(err)
	}
	lists, err := Stored(dir)
	if got := lists[source]; err != nil || len(got.Servers) != 2 || len(got.Error) > 400 || !strings.HasPrefix(got.Error, "ää") {
		t.Errorf("%v, %.500v", err, got)
	}
}

// TestRaisedMax: the cure in the error works, although the file stays the same.
func TestRaisedMax(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "list.json")
		if err := os.WriteFile(path, []byte(`[{"targets": ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"]}]`), 0o644); err != nil {
			t.Fatal(err)
		}
		text := strings.Replace(web, `dns = "web.example.org"`, fmt.Sprintf("file = %q", path), 1)
		cfg := configOf(t, text)
		w := New(t.TempDir(), slog.New(slog.DiscardHandler))
		w.Set(cfg)
		go func() { _ = w.Run(t.Context()) }()
		synctest.Wait()
		if list := w.Lists().Of(cfg.Virtuals[0]); !strings.Contains(list.Error, "write max = 4") {
			t.Errorf("with max = 3: %+v", list)
		}
		w.Set(configOf(t, strings.Replace(text, "max = 3", "max = 4", 1)))
		time.Sleep(time.Second)
		if list := w.Lists().Of(cfg.Virtuals[0]); list.Error != "" || len(list.Servers) != 4 {
			t.Errorf("with max = 4: %+v", list)
		}
	})
}

// TestHeldAreLimited: a source that has other real servers in each answer can't pile them up,
// nor push out those that were there first.
func TestHeldAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, w := configOf(t, web), New(t.TempDir(), slog.New(slog.DiscardHandler))
		w.Set(cfg)
		for i := range 20 {
			w.apply(t.Context(), sourceOf(*cfg.Virtuals[0].Discover), servers(fmt.Sprint(3*i+1, 3*i+2, 3*i+3)), details{rotates: true}, nil)
			time.Sleep(time.Second)
		}
		got := w.Lists().Of(cfg.Virtuals[0]).Servers
		if len(got) != 12 || got[0].Addr.String() != "10.0.0.1:80" || got[11].Addr.String() != "10.0.0.60:80" {
			t.Errorf("%v", got)
		}
	})
}
