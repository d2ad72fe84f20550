package discovery

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/director/table"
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

func TestFormats(t *testing.T) {
	for text, want := range map[string]string{
		`[{"targets": ["10.0.0.1:80", "10.0.0.2"], "labels": {"weight": "3", "job": "web"}}, {"targets": ["[2001:db8::1]:80"], "labels": {"tier": 2}}]`: "10.0.0.1:80/3/1 10.0.0.2:0/3/1 [2001:db8::1]:80/1/2",

		`[null, {"Targets": ["10.0.0.1"], "labels": {"Weight": "x", "tier": 2.0, "a": {}}, "b": [1]}]`: "10.0.0.1:0/1/2",

		`[{"targets": ["::1", "::2"]}, {"targets": ["::3", "::4"]}]`: tooMany(4).Error(),

		`[]`:                           "",
		`[{"targets": ["web1:80"]}]`:   `"web1:80" is not an IP address with or without a port, such as "10.0.0.11:80"`,
		`[{"targets": [80]}]`:          `line 1: an unexpected number; write a list like [{"targets": ["10.0.0.11:80"], "labels": {"weight": "2"}}]`,
		"{\n\"targets\": []}":          `line 1: an unexpected object; write a list like [{"targets": ["10.0.0.11:80"], "labels": {"weight": "2"}}]`,
		"[\n{\"targets\": [\"10.0.0.1": "line 2: unexpected end of JSON input",
		`[{"targets": ["10.0.0.1"], "labels": {"weight": "heavy"}}]`: `["10.0.0.1"]: label weight = "heavy"; write a number from 0 to 65535`,
		`[{"targets": ["10.0.0.1"], "labels": {"tier": 0}}]`:         `["10.0.0.1"]: label tier = "0"; write a number from 1 to 9`,
	} {
		if got := words(parseJSON([]byte(text), 3)); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}
	}
	for text, want := range map[string]string{
		"- targets: [10.0.0.1:80, 10.0.0.2]\n  labels:\n    weight: 3\n    tier: '2'\n": "10.0.0.1:80/3/2 10.0.0.2:0/3/2",
		"":                      "",
		"- targets: 10.0.0.1\n": "line 1: an unexpected value; write a list like " + example,
		"- targets: [10.0.0.1]\n  targets: [10.0.0.2]\n":                 `line 2: targets is set a second time; is a "-" missing?`,
		"- targets:\n  -\n  - 10.0.0.1\n-\n- labels:\n":                  "10.0.0.1:0",
		"- targets: [10.0.0.1, 10.0.0.2]\n- targets: [10.0.0.3, a, b]\n": tooMany(5).Error(),
		"- {targets: [10.0.0.1], labels: &l {weight: 2, tier: 3}}\n- {targets: [10.0.0.2], labels: {<<: *l, tier: 4}}\n" +
			"- <<: [{targets: [10.0.0.3]}, {labels: *l}]\n": "10.0.0.1:0/2/3 10.0.0.2:0/2/4 10.0.0.3:0/2/3",
	} {
		if got := words(parseYAML([]byte(text), 3)); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}
	}
}

func FuzzFormats(f *testing.F) {
	f.Add([]byte(`[{"targets": ["10.0.0.1:80"], "labels": {"weight": "3"}}]`))
	f.Add([]byte("- targets: [10.0.0.1:80]\n  labels: {weight: 3}\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, parse := range []func([]byte, int) ([]Server, error){parseJSON, parseYAML} {
			list, err := parse(data, 3)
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
	s := &httpSource{url: server.URL + "/web?token=secret", most: 1}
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
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{Listener: l, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		m := new(dns.Msg).SetRcode(q, rcode)
		for _, rr := range all {
			if h := rr.Header(); h.Rrtype == q.Question[0].Qtype && strings.EqualFold(h.Name, q.Question[0].Name) {
				m.Answer = append(m.Answer, rr)
			} else if strings.HasPrefix(h.Name, "extra") {
				m.Extra = append(m.Extra, rr)
			}
		}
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
