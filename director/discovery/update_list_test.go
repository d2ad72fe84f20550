package discovery

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func servers(hosts string) []Server {
	var out []Server
	for h := range strings.FieldsSeq(hosts) {
		out = append(out, Server{Addr: netip.MustParseAddrPort("10.0.0." + h + ":80"), Weight: 1, Tier: 1})
	}
	return out
}

// TestUpdate lets a source answer several times, and lists the real servers in
// use after each answer. A ~ marks those that vanished.
func TestUpdate(t *testing.T) {
	type answer struct {
		after time.Duration
		list  string // hosts, or "error"
		want  string
	}
	for name, answers := range map[string][]answer{
		"come and go":         {{0, "1 2 3", "1 2 3"}, {1, "1 3 4", "1 3 4"}, {1, "3 4", "3 4"}},
		"error and nothing":   {{0, "error", ""}, {1, "", ""}, {1, "1 2", "1 2"}, {1, "error", "1 2"}, {time.Hour, "", "1 2"}, {1, "1", "1"}},
		"twice in the list":   {{0, "2 1 2", "1 2"}},
		"half":                {{0, "1 2 3 4", "1 2 3 4"}, {1, "1 2", "1 2"}},
		"more than half":      {{0, "1 2 3", "1 2 3"}, {1, "1", "1 2~ 3~"}, {holdTime - 1, "1", "1 2~ 3~"}, {1, "1", "1"}},
		"back in time":        {{0, "1 2 3", "1 2 3"}, {1, "1", "1 2~ 3~"}, {1, "1 3", "1 2~ 3"}, {holdTime, "1 3", "1 3"}},
		"all are replaced":    {{0, "1 2", "1 2"}, {1, "3 4", "3 4"}, {1, "5 6 7", "5 6 7"}, {1, "8 9", "5~ 6~ 7~ 8 9"}},
		"complete":            {{0, "1 2 3", "1 2 3"}, {1, "1", "1"}, {1, "error", "1"}, {1, "", ""}, {1, "2", "2"}},
		"DNS replaces all":    {{0, "1 2", "1 2"}, {1, "3 4", "1~ 2~ 3 4"}, {1, "3 4", "1~ 2~ 3 4"}, {holdTime, "3 4", "3 4"}},
		"errors in between":   {{0, "1 2 3", "1 2 3"}, {1, "1", "1 2~ 3~"}, {2 * holdTime, "error", "1 2~ 3~"}, {1, "1", "1"}},
		"again while held":    {{0, "1 2 3 4 5", "1 2 3 4 5"}, {1, "1 2", "1 2 3~ 4~ 5~"}, {holdTime / 2, "1", "1 3~ 4~ 5~"}, {holdTime, "1", "1"}},
		"one after another":   {{0, "1 2 3 4", "1 2 3 4"}, {1, "2 3 4", "2 3 4"}, {1, "3 4", "3 4"}, {1, "4", "4"}},
		"the last one leaves": {{0, "1", "1"}, {1, "2", "2"}},
		"DNS has one of two":  {{0, "1", "1"}, {1, "2", "1~ 2"}},
	} {
		t.Run(name, func(t *testing.T) {
			var l List
			now := time.Unix(1e9, 0)
			for i, a := range answers {
				now = now.Add(a.after)
				var err error
				if a.list == "error" {
					a.list, err = "", errors.New("broken")
				}
				complete, rotates := strings.HasPrefix(name, "complete"), strings.HasPrefix(name, "DNS")
				l = l.update(servers(a.list), details{complete: complete, rotates: rotates}, err, now)
				var got []string
				for _, s := range l.Servers {
					host := fmt.Sprint(s.Addr.Addr().As4()[3])
					if !s.Vanished.IsZero() {
						host += "~"
					}
					got = append(got, host)
				}
				if strings.Join(got, " ") != a.want || (l.Error == "") != (a.list != "" || complete && err == nil) {
					t.Errorf("answer %d: %v, error %q; want %s", i+1, got, l.Error, a.want)
				}
			}
		})
	}
}

// TestSince: a real server keeps the time when it was first listed.
func TestSince(t *testing.T) {
	begin := time.Unix(1e9, 0)
	l := List{}.update(servers("1 2"), details{}, nil, begin)
	l = l.update(servers("1 2 3"), details{}, nil, begin.Add(time.Minute))
	if l.Servers[0].Since != begin || l.Servers[2].Since != begin.Add(time.Minute) {
		t.Errorf("%+v", l.Servers)
	}
	failed := l.update(nil, details{}, errors.New("one"), begin.Add(2*time.Minute))
	again := failed.update(nil, details{}, errors.New("two"), begin.Add(3*time.Minute))
	if failed.same(l) || !again.same(failed) || again.Error != "two" || again.Read != l.Read {
		t.Errorf("after errors: %+v", again)
	}
}
