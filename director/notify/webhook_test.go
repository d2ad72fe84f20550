package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

var takeover = Change{Role: RoleChange{Group: "default", From: "standby", To: "active", Holder: "lb1"}, Reason: "lb2 is silent"}

func serverDown(i int) Change {
	real := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 80)
	return Change{Service: table.ServiceKey{FWMark: 1}, Name: "web", Real: real, State: Down, Reason: "refused", Muted: true}
}

func webhookAt(t *testing.T, url string, timeout time.Duration) config.Webhook {
	file := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(file, []byte(url+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return config.Webhook{URLFile: file, Timeout: timeout}
}

// chat is a server that answers with the given status codes, and then with 200. It doesn't answer at all for a 0.
type chat struct {
	mu     sync.Mutex
	codes  []int
	began  time.Time
	times  []string
	bodies []webhookBody
}

func (c *chat) RoundTrip(r *http.Request) (*http.Response, error) {
	var body webhookBody
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	c.mu.Lock()
	code := append(c.codes, 200)[0]
	c.codes, c.times, c.bodies = c.codes[min(1, len(c.codes)):], append(c.times, time.Since(c.began).String()), append(c.bodies, body)
	c.mu.Unlock()
	if code == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: code, Body: http.NoBody}, nil
}

// postAll returns what a chat gets for the changes within an hour.
func postAll(t *testing.T, responsible bool, codes []int, changes ...Change) (c *chat) {
	settings := webhookAt(t, "https://chat.example.org/hooks/x", 10*time.Second)
	synctest.Test(t, func(t *testing.T) {
		w := NewWebhook(slog.New(slog.DiscardHandler), func(table.ServiceKey) bool { return responsible })
		w.Set(settings, "lb1")
		time.Sleep(time.Minute)
		c = &chat{codes: codes, began: time.Now()}
		w.client.Transport = c
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		w.Enqueue(changes...)
		_ = w.Run(ctx)
	})
	return c
}

func TestWebhookRetries(t *testing.T) {
	for want, codes := range map[string][]int{"1s": {204}, "1s 3s 17s 25s": {503, 0, 429}, "1s 3s": {500, 404}, "1s ": {302}} {
		if got := postAll(t, true, codes, takeover).times; !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("answers %v: requests after %v, want %s", codes, got, want)
		}
	}
}

func TestWebhookOfStandby(t *testing.T) {
	got := postAll(t, false, nil, serverDown(1), takeover).bodies
	want := webhookEvent{Event: "active", Reason: "lb2 is silent", Changes: 1, Group: "default", Previous: "standby", Holder: "lb1"}
	if len(got) != 1 || !reflect.DeepEqual(got[0].Events, []webhookEvent{want}) ||
		got[0].Text != "ipvsd on `lb1` is now active for group `default`: `lb2 is silent`" {
		t.Errorf("got %+v, want only the change of role", got)
	}
}

func TestRollbackNotice(t *testing.T) {
	rollback := Change{Rollback: true, Reason: "web is down"}
	got := postAll(t, false, nil, rollback).bodies
	if len(got) != 1 || !reflect.DeepEqual(got[0].Events, []webhookEvent{{Event: "rollback", Reason: "web is down", Changes: 1}}) ||
		got[0].Text != "ipvsd on `lb1`: "+rolledBack+": `web is down`" {
		t.Errorf("got %+v", got)
	}
	mail := digest{changes: []queuedChange{{Change: rollback}}}
	if text := mail.text(time.Now()); mail.subject() != rolledBack || !strings.Contains(text, "why: web is down") {
		t.Errorf("%s:\n%s", mail.subject(), text)
	}
}

func TestWebhookQueueIsBounded(t *testing.T) {
	var changes []Change
	for i := range 3 * maxQueuedChanges {
		changes = append(changes, serverDown(i))
	}
	got := postAll(t, true, nil, append(changes, takeover)...).bodies
	if len(got) != 2 || got[0].Events[0].Event != "active" || got[0].More != 0 {
		t.Fatalf("%d requests; want the change of role, and then all others", len(got))
	}
	if b := got[1]; len(b.Events) != maxListed || b.More != len(changes)-maxListed || strings.Count(b.Text, "\n") != maxChatLines {
		t.Errorf("%d events and %d more:\n%s", len(b.Events), b.More, b.Text)
	}
}

func FuzzChatText(f *testing.F) {
	for _, s := range []string{
		"<!channel> <@U1> @all", "` [a](https://example.org) `", "<https://example.org|a>",
		"a\n# b\u202e", "", ":\x00//",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		c := serverDown(1)
		c.Name, c.Reason = "n"+s, "r"+s
		line, outside := queuedChange{Change: c}.chatLine("d"+s), ""
		for i, part := range strings.Split(line, "`") {
			if i%2 == 0 {
				outside += part
			}
		}
		mentions := strings.Count(line, "@") - strings.Count(line, "@\u200b")
		if outside != "ipvsd on : real server  of  is down: " || strings.ContainsAny(line, "<>\n\u202e") ||
			strings.Contains(line, "://") || mentions > 0 {
			t.Errorf("%q becomes %q", s, line)
		}
	})
}

func TestWebhookErrorsHideTheURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.URL.RawQuery {
		case "hang":
			<-r.Context().Done()
		case "echo", "close":
			conn, _, _ := http.NewResponseController(w).Hijack()
			if r.URL.RawQuery == "echo" {
				fmt.Fprintln(conn, r.URL)
			}
			conn.Close()
		default:
			http.Redirect(w, r, r.URL.Path+"?close", http.StatusFound)
		}
	}))
	defer server.Close()
	untrusted := httptest.NewTLSServer(nil)
	defer untrusted.Close()
	const closed = "http://127.0.0.1:0" // no server can get this port
	for url, want := range map[string]string{
		server.URL + "/SECRET?hang":  "no answer within 50ms",
		server.URL + "/SECRET?echo":  "no valid answer",
		server.URL + "/SECRET?close": "closed the connection",
		server.URL + "/SECRET":       "302 Found",
		untrusted.URL + "/SECRET":    "certificate",
		closed + "/SECRET":           "connection refused",
		"SECRET":                     "not one URL",
	} {
		timeout := time.Minute
		if strings.HasSuffix(url, "hang") {
			timeout = 50 * time.Millisecond
		}
		w := NewWebhook(nil, nil)
		w.Set(webhookAt(t, url, timeout), "lb1")
		text := fmt.Sprint(w.post(t.Context(), digest{changes: []queuedChange{{Change: takeover}}}))
		if !strings.Contains(text, want) || strings.Contains(text, "SECRET") || strings.Contains(text, "127.0.0.1") {
			t.Errorf("%s: got %s, want %s", url, text, want)
		}
	}
}

func TestRoleMail(t *testing.T) {
	inTime(t, func(table.ServiceKey) bool { return false }, func(t *testing.T, b *bench) {
		first := takeover
		first.To = []string{"ops@example.org"}
		second := first
		second.Role = RoleChange{Group: "mail", From: "active", To: "fault"}
		b.Enqueue(second, first)
		time.Sleep(time.Minute)
		b.want(t, "5s ops@example.org now active for group default, in the fault state for group mail")
		want := "The role of the director lb1 has changed.\n\n  group default: active\n    why: lb2 is silent\n    before: standby\n"
		if got := strings.ReplaceAll(body(t, b.last), "\r", ""); !strings.HasPrefix(got, want) {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

func TestPortsInMailAndWebhook(t *testing.T) {
	for name, label := range map[string]string{"fwmark-118/ipv4": "192.0.2.10:80,443/tcp", "web": "web"} {
		l := digest{changes: []queuedChange{{Change: Change{
			Service: table.ByMark(table.IPv4, 118), Name: name, Ports: []string{"192.0.2.10:80/tcp", "192.0.2.10:443/tcp"},
			Real: netip.MustParseAddrPort("10.0.0.1:0"), State: Down,
		}}}}
		for _, c := range []struct{ got, want string }{
			{l.subject(), label + ": real server 10.0.0.1 is down"},
			{l.text(time.Time{}), "192.0.2.10:80,443/tcp\n\n  real server 10.0.0.1: down"},
			{l.changes[0].chatLine("lb1"), "real server `10.0.0.1` of `" + label + "` is down"},
			{string(l.json("lb1")), `"service":"fwmark 118/ipv4","real":"10.0.0.1:0","ports":["192.0.2.10:80/tcp",`},
		} {
			if !strings.Contains(c.got, c.want) {
				t.Errorf("%s: got %q, want %q in it", name, c.got, c.want)
			}
		}
	}
}

func TestNameInMailAndWebhook(t *testing.T) {
	c := serverDown(1)
	c.RealName = "web1"
	l := digest{changes: []queuedChange{{Change: c}}}
	for _, text := range []string{l.subject(), l.text(time.Now()), l.changes[0].chatLine("lb1")} {
		if !strings.Contains(text, "web1 (10.0.0.1:80)") {
			t.Errorf("no name in %s", text)
		}
	}
	if got := string(l.json("lb1")); !strings.Contains(got, `"real":"10.0.0.1:80","real_name":"web1"`) {
		t.Error(got)
	}
}
