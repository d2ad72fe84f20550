package discovery

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

// words describes an answer: addresses with weight and tier where they aren't 1.
func words(list []Server, err error) string {
	if err != nil {
		return err.Error()
	}
	var out []string
	for _, s := range list {
		text := s.Addr.String()
		if s.Weight != 1 || s.Tier != 1 {
			text += fmt.Sprintf("/%d/%d", s.Weight, s.Tier)
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// parsed describes the list that a director has after it has read a text.
func parsed(name string, data []byte, before List) string {
	servers, d, err := (&fileSource{path: name, data: data, most: 3}).parse()
	list := before.update(servers, d, err, time.Now())
	if list.Error != "" {
		return "error: " + list.Error
	}
	servers = nil
	for _, f := range list.Servers {
		servers = append(servers, f.Server)
	}
	return strings.Join(slices.Concat([]string{words(servers, nil)}, list.Problems, list.Notes), " | ")
}

const (
	likeExample = "; write a list like " + example
	noAddress   = ` is not an IP address with or without a port, such as "10.0.0.11:80"`
)

// TestFormats has lists that are both JSON and YAML.
func TestFormats(t *testing.T) {
	const one, two = `{"targets": ["10.0.0.1"]`, `{"targets": ["10.0.0.2"]`
	for _, tt := range [][2]string{
		{
			`[{"targets": ["10.0.0.1:80", "10.0.0.2"], "labels": {"weight": "3", "job": "web"}},
			  {"targets": ["[2001:db8::1]:80"], "labels": {"tier": 2}}]`,
			"10.0.0.1:80/3/1 10.0.0.2:0/3/1 [2001:db8::1]:80/1/2",
		},
		{`[null, {"Targets": [" 10.0.0.1 "], "LABELS": {"Weight": "010", "tier": 2.0, "a": {}}}]`, "10.0.0.1:0/10/2"},
		{`[{"targets": "10.0.0.1", "labels": {"weight": "", "tier": null}}]`, "10.0.0.1:0"},
		{`[{"targets": ["::1", "::2"]}, {"targets": ["::3", "::4"]}]`, "error: " + tooMany(4).Error()},
		{`[]`, "error: the list is empty"},
		{`[{"targets": [], "labels": {"ipvsd_complete": "true"}}]`, ""},
		{`[{"targets": [], "labels": {"ipvsd_complete": "false"}}]`, "error: the list is empty"},

		// A mistake in the structure fails the list.
		{`[` + one + `}, {"target": ["10.0.0.2"]}]`, `error: line 1: unknown key "target"` + likeExample},
		{`[` + one + `}, {"hosts": ["10.0.0.2"]}]`, `error: line 1: unknown key "hosts"` + likeExample},
		{`[` + one + `, "label": {"tier": 2}}]`, `error: line 1: unknown key "label"` + likeExample},
		{`[` + one + `, "lables": {"tier": 2}}]`, `error: line 1: unknown key "lables"` + likeExample},
		{`[` + one + `, "weight": 0}]`, `error: line 1: weight belongs inside labels` + likeExample},
		{`[` + one + `, "Tier": 2}]`, `error: line 1: Tier belongs inside labels` + likeExample},
		{`[` + one + `, "targets": []}]`, `error: line 1: targets is set a second time; begin a new list element for it`},
		{`[` + one + `, "labels": {"weight": 1, "WEIGHT": 2}}]`, `error: line 1: the label weight is set a second time`},

		// A mistake in a value only affects its entry.
		{`[{"targets": ["web1:80"]}]`, `error: "web1:80"` + noAddress},
		{`[{"targets": ["10.0.0.1", "null:80", 80]}]`, `10.0.0.1:0 | skipped: "null:80"` + noAddress + ` | skipped: "80"` + noAddress},
		{
			`[` + one + `}, ` + two + `, "labels": {"weight": "heavy"}}]`,
			`10.0.0.1:0 | skipped: "10.0.0.2": label weight = "heavy"; write a number from 0 to 65535`,
		},
		{`[` + one + `, "labels": {"tier": 0}}]`, `error: "10.0.0.1": label tier = "0"; write a number from 1 to 9`},
		{`[` + one + `, "labels": {"ipvsd_problem": "a\u001b[2J"}}]`, `10.0.0.1:0 | a\x1b[2J`},

		// What is ignored is named.
		{`[` + one + `, "labels": {"tier": "db"}}]`, `10.0.0.1:0 | the label tier = "db" is not a number, so its targets are in tier 1`},
		{`[` + one + `, "labels": {"wieght": 2}}]`, `10.0.0.1:0 | the label "wieght" is ignored; the weight is in the label "weight"`},
		{`[` + one + `, "comment": [1]}]`, `10.0.0.1:0 | the key "comment" is ignored`},
		{`[` + one + `}, ` + one + `, "labels": {"weight": 2}}]`, `10.0.0.1:0 | 10.0.0.1:0 is listed twice; weight 1 and tier 1 are used`},

		// 127.0.0.1 is an address of this machine.
		{
			`[{"targets": ["127.0.0.1:80", "192.0.2.99:80"], "labels": {"ipvsd_local": "172.18.0.2:80"}}]`,
			"172.18.0.2:80 192.0.2.99:80 | 127.0.0.1:80 is on this machine, so 172.18.0.2:80 is used instead (label ipvsd_local)",
		},
		{
			`[{"targets": ["127.0.0.1:80", "192.0.2.99:80"], "labels": {"ipvsd_local": "none"}}]`,
			"127.0.0.1:80/0/1 192.0.2.99:80 | 127.0.0.1:80 is on this machine, where IPVS can't reach that port, so it gets weight 0",
		},
	} {
		for _, name := range []string{"list.json", "list.yml"} {
			if got := parsed(name, []byte(tt[0]), List{}); got != tt[1] {
				t.Errorf("%s: %s\ngot  %s\nwant %s", name, tt[0], got, tt[1])
			}
		}
	}
	for _, tt := range [][3]string{
		{"list.json", "{\n\"targets\": []}", "error: line 1: an unexpected object" + likeExample},
		{"list.json", "[\n{\"targets\": [\"10.0.0.1", "error: line 2: unexpected end of JSON input"},
		{"list.json", "[\n{“targets”: []}]", `error: line 2: “ is a typographic quote; write "`},
		{"list.json", "[" + one + "}]\n[" + two + "}]", "error: line 2: invalid character '[' after top-level value"},
		{"list.yml", "- targets: [“10.0.0.1”] # Gr\xfc\xdfe\n", "10.0.0.1:0"},
		{"list.yml", "", "error: the list is empty"},
		{"list.yml", "targets: [10.0.0.1]\n", "error: line 1: an unexpected mapping" + likeExample},
		{"list.yml", "---\n- targets: [10.0.0.1]\n---\n- targets: [10.0.0.2]\n...\n---\n", "10.0.0.1:0 10.0.0.2:0"},
		{"list.yml", "- targets: [10.0.0.1]\n---\ntargets: [10.0.0.2]\n", "error: line 3: an unexpected mapping" + likeExample},
		{"list.yml", "- targets:\n  -\n  - 10.0.0.1\n-\n- labels:\n", "10.0.0.1:0"},
		{"list.yml", "- targets: [10.0.0.1, 10.0.0.2]\n- targets: [10.0.0.3, a, b]\n", "error: " + tooMany(5).Error()},
		{
			"list.yml", "- {targets: [10.0.0.1], labels: &l {weight: 2, tier: 3}}\n- {targets: [10.0.0.2], labels: {<<: *l, tier: 4}}\n" +
				"- <<: [{targets: [10.0.0.3]}, {labels: *l}]\n", "10.0.0.1:0/2/3 10.0.0.2:0/2/4 10.0.0.3:0/2/3",
		},
	} {
		if got := parsed(tt[0], []byte(tt[1]), List{}); got != tt[2] {
			t.Errorf("%s\ngot  %s\nwant %s", tt[1], got, tt[2])
		}
	}
}

// TestTypoKeepsServer: a real server in use stays as it is while its label is wrong.
func TestTypoKeepsServer(t *testing.T) {
	before := List{}.update([]Server{{Addr: netip.MustParseAddrPort("10.0.0.1:80"), Weight: 5, Tier: 2}}, details{}, nil, time.Now())
	got := parsed("list.yml", []byte("- {targets: [10.0.0.1:80], labels: {weight: 6x}}\n- targets: [10.0.0.2:80]"), before)
	if !strings.HasPrefix(got, `10.0.0.1:80/5/2 10.0.0.2:80 | skipped: "10.0.0.1:80": label weight = "6x"`) {
		t.Error(got)
	}
}

// TestSpellings: a list means the same however an editor saves it.
func TestSpellings(t *testing.T) {
	lists := map[string]string{
		"list.json": "[\n {\"targets\": [\"10.0.0.1:80\"],\n  \"labels\": {\"weight\": 3, \"tier\": \"2\"}}\n]\n",
		"list.yml":  "# web\n- targets:\n  - 10.0.0.1:80\n  labels:\n    weight: 3\n    tier: \"2\"\n",
	}
	random := rand.New(rand.NewPCG(seed.Or(1), 2))
	for range 200 {
		for _, name := range []string{"list.json", "list.yml"} {
			text := lists[name]
			for _, change := range [][2]string{
				{"targets", "Targets"},
				{"labels", "LABELS"},
				{"weight", "Weight"},
				{"3", `"3"`},
				{`"2"`, "2.0"},
				{" ", "\u00a0"},
				{"\n", "\n\n"},
				{"\n", "\r\n"},
			} {
				if random.IntN(2) == 0 {
					text = strings.ReplaceAll(text, change[0], change[1])
				}
			}
			order := []binary.ByteOrder{nil, binary.LittleEndian, binary.BigEndian}[random.IntN(3)]
			if order != nil || random.IntN(2) == 0 {
				text = "\ufeff" + text
			}
			data := []byte(text)
			if order != nil {
				data, _ = binary.Append(nil, order, utf16.Encode([]rune(text)))
			}
			if got := parsed(name, data, List{}); got != "10.0.0.1:80/3/2" {
				t.Fatalf("%s %q: %s", name, data, got)
			}
		}
	}
}

func TestMessagesAreLimited(t *testing.T) {
	var text strings.Builder
	for i := range 900 {
		fmt.Fprintf(&text, "- targets: [web%d%s]\n", i, strings.Repeat("x", 500))
	}
	_, d, err := parseYAML([]byte(text.String()), usualMax)
	if size := len(strings.Join(d.problems, "")); err != nil || len(d.problems) != maxMessages+1 || size > 2000 {
		t.Errorf("%v, %d problems with %d bytes", err, len(d.problems), size)
	}
}

func FuzzFormats(f *testing.F) {
	f.Add([]byte(`[{"targets": ["10.0.0.1:80"], "labels": {"weight": "3"}}]`))
	f.Add([]byte("- targets: [10.0.0.1:80]\n  labels: {weight: 3}\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, parse := range []func([]byte, int) ([]Server, details, error){parseJSON, parseYAML} {
			list, _, err := parse(data, 3)
			for _, s := range list {
				if err != nil || !s.Addr.IsValid() || s.Weight > maxWeight || s.Tier < 1 || s.Tier > maxTier {
					t.Errorf("%+v, %v", s, err)
				}
			}
		}
	})
}

// TestFile: what is in the file counts within two seconds, but not what is only
// half written.
func TestFile(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"list.json", "list.yml"} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(dir, name)
			s := &fileSource{path: path, most: 2}
			want := func(what, want string) {
				t.Helper()
				list, next, err := s.Find(t.Context())
				if got := words(list, err); got != want || next > time.Second {
					t.Errorf("%s, %s: %q, next %s; want %q", name, what, got, next, want)
				}
				time.Sleep(next)
			}
			write := func(text string) {
				t.Helper()
				if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want("missing", "no such file or directory")
			whole := `[{"targets": ["10.0.0.1:80", "10.0.0.12:80"]}]`
			if isYAML(name) {
				whole = "- targets:\n  - 10.0.0.1:80\n  - 10.0.0.12:80\n"
			}
			write(whole)
			want("written", "10.0.0.12:80 10.0.0.1:80")
			want("unchanged", "10.0.0.12:80 10.0.0.1:80")
			cut := strings.Index(whole, "2:80")
			write(whole[:cut])
			go func() {
				time.Sleep(fileInterval / 2)
				write(whole + " ")
			}()
			want("written in two parts", "10.0.0.12:80 10.0.0.1:80")
			if !isYAML(name) {
				write(whole[:cut])
				want("broken", "line 1: unexpected end of JSON input")
				want("still broken", "line 1: unexpected end of JSON input")
			}
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
			want("removed", "no such file or directory")
			write(whole)
			want("back", "10.0.0.12:80 10.0.0.1:80")
		})
	}
}

func TestHTTP(t *testing.T) {
	code, body := http.StatusOK, `[{"targets": ["10.0.0.1:80"]}]`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	s := &httpSource{url: server.URL + "/web?token=secret", most: 1, client: newHTTPClient()}
	find := func() string {
		list, _, err := s.Find(t.Context())
		return words(list, err)
	}
	if got := find(); got != "10.0.0.1:80" {
		t.Error(got)
	}
	code = http.StatusBadGateway
	if got := find(); got != "the answer is 502 Bad Gateway, not 200 OK" {
		t.Error(got)
	}
	server.Close()
	if got := find(); !strings.Contains(got, "connection refused") || strings.Contains(got, "secret") {
		t.Error(got)
	}
}

// zone is a DNS server over TCP that answers with these records.
func zone(t *testing.T, records string, rcode int) netip.AddrPort {
	t.Helper()
	var all []dns.RR
	z := dns.NewZoneParser(strings.NewReader(records), "", "")
	for rr, ok := z.Next(); ok; rr, ok = z.Next() {
		all = append(all, rr)
	}
	if err := z.Err(); err != nil {
		t.Fatal(err)
	}
	return nameServer(t, func(q, m *dns.Msg) {
		m.Rcode = rcode
		for _, rr := range all {
			if h := rr.Header(); h.Rrtype == q.Question[0].Qtype && strings.EqualFold(h.Name, q.Question[0].Name) {
				m.Answer = append(m.Answer, rr)
			} else if strings.HasPrefix(h.Name, "extra") {
				m.Extra = append(m.Extra, rr)
			}
		}
	})
}

// nameServer closes a connection after 100 questions, as dnsmasq does.
func nameServer(t testing.TB, answer func(q, m *dns.Msg)) netip.AddrPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	server := &dns.Server{Listener: l, MaxTCPQueries: 100, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		mu.Lock()
		defer mu.Unlock()
		m := new(dns.Msg).SetReply(q)
		answer(q, m)
		_ = w.WriteMsg(m)
	})}
	go func() { _ = server.ActivateAndServe() }()
	t.Cleanup(func() { _ = server.Shutdown() })
	return netip.MustParseAddrPort(l.Addr().String())
}

func TestDNS(t *testing.T) {
	const records = `
_web._tcp.example.org. 7 IN SRV 10 5 8001 web1.example.org.
_web._tcp.example.org. 7 IN SRV 10 0 8002 WEB1.example.org.
_web._tcp.example.org. 9 IN SRV 20 1 8003 extra2.example.org.
_web._tcp.example.org. 9 IN SRV 30 1 8004 gone.example.org.
_none._tcp.example.org. 60 IN SRV 0 0 0 .
web1.example.org. 300 IN A 10.0.0.1
web1.example.org. 300 IN AAAA 2001:db8::1
extra2.example.org. 300 IN A 10.0.0.2
`
	resolver := zone(t, records, dns.RcodeSuccess)
	for _, tt := range []struct {
		name   string
		family table.Family
		want   string
		ttl    time.Duration
	}{
		{"_web._tcp.example.org", table.IPv4, "10.0.0.1:8001/5/1 10.0.0.1:8002 10.0.0.2:8003/1/2", 7 * time.Second},
		{"_web._tcp.example.org", 0, "10.0.0.1:8001/5/1 10.0.0.1:8002 10.0.0.2:8003/1/2 [2001:db8::1]:8001/5/1 [2001:db8::1]:8002", 7 * time.Second},
		{"_none._tcp.example.org", 0, "", dnsRetry},
		{"web1.example.org", table.IPv4, "10.0.0.1:0", time.Minute},
		{"web1.example.org", table.IPv6, "[2001:db8::1]:0", time.Minute},
		{"other.example.org", 0, "", dnsRetry},
	} {
		s := &dnsSource{name: tt.name, resolver: resolver, family: tt.family}
		list, next, err := s.Find(t.Context())
		if got := words(list, err); got != tt.want || next != tt.ttl {
			t.Errorf("%s, family %v: %q, next in %s; want %q in %s", tt.name, tt.family, got, next, tt.want, tt.ttl)
		}
	}
	broken := zone(t, "", dns.RcodeServerFailure)
	if _, next, err := (&dnsSource{name: "web1.example.org", resolver: broken}).Find(t.Context()); err == nil || next != dnsRetry || err.Error() != broken.String()+": SERVFAIL for web1.example.org" {
		t.Errorf("%v, next in %s", err, next)
	}
}
