package override

import (
	"cmp"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestInvalidRecords(t *testing.T) {
	drain, result := mark(Key{Real: node}, 1, "lb1", Drain), done(webNode, 1, "lb1")
	announce := mark(Key{Director: "lb2"}, 1, "lb1", Announce)
	set := mark(Key{Service: web, Real: node, Setting: true}, 1, "lb1", SetReal)
	soon := time.Unix(1e9, 0)
	for _, c := range []struct {
		name   string
		record Override
		change func(*Override)
		want   string
	}{
		{"announce", announce, func(*Override) {}, "valid"},
		{"announce without a director", announce, func(m *Override) { m.Director = "" }, "on:"},
		{"an escape in the director", announce, func(m *Override) { m.Director = "lb\x1b2" }, "on:"},
		{"announce with a real server", announce, func(m *Override) { m.Real = node }, "about a director"},
		{"announce with all ports", announce, func(m *Override) { m.AllPorts = true }, "about a director"},
		{"announce with a service", announce, func(m *Override) { m.Service = web }, "about a director"},
		{"no address", drain, func(m *Override) { m.Real = netip.AddrPort{} }, "not an address"},
		{
			"mapped", drain, func(m *Override) { m.Real = netip.MustParseAddrPort("[::ffff:10.0.0.1]:80") },
			"not an address",
		},
		{
			"a zone", drain, func(m *Override) { m.Real = netip.MustParseAddrPort("[fe80::1%eth0]:80") },
			"not an address",
		},
		{"no time", drain, func(m *Override) { m.Version.Time = 0 }, "version:"},
		{"the end of time", drain, func(m *Override) { m.Version.Time = maxTime }, "version:"},
		{"an escape in the version", drain, func(m *Override) { m.Version.Director = "lb\x1b1" }, "version:"},
		{"an escape in the user", drain, func(m *Override) { m.By = "a\x1bb" }, "not printable"},
		{"an escape in the reason", drain, func(m *Override) { m.Reason = "a\x1bb" }, "not printable"},
		{"a deadline", drain, func(m *Override) { m.Deadline = soon }, "valid"},
		{"a deadline of a set", set, func(m *Override) { m.Deadline = soon }, "deadline:"},
		{"a deadline before 1970", drain, func(m *Override) { m.Deadline = time.Unix(-1, 0) }, "deadline:"},
		{"a deadline after 2116", drain, func(m *Override) { m.Deadline = soon.AddDate(200, 0, 0) }, "deadline:"},
		{"a result without a time", result, func(m *Override) { m.Done = time.Time{} }, "neither"},
		{"a result without a service", result, func(m *Override) { m.Service = table.ServiceKey{} }, "neither"},
		{"a result of a machine", result, func(m *Override) { m.Real, m.AllPorts = realAt("1:0"), true }, "neither"},
		{"a result with a user", result, func(m *Override) { m.By = "anna" }, "neither"},
		{"a result with a reason", result, func(m *Override) { m.Reason = "disk" }, "neither"},
		{"a drain with an end", drain, func(m *Override) { m.Done = soon }, "done:"},
		{"a drain with a cut", drain, func(m *Override) { m.Cut = 1 }, "done:"},
		{"a set without a service", set, func(m *Override) { m.Service = table.ServiceKey{} }, "not one real server"},
		{
			"a set of a machine", set, func(m *Override) { m.Real, m.AllPorts = realAt("1:0"), true },
			"not one real server",
		},
		{"a large weight", set, func(m *Override) { m.Weight = maxWeight + 1 }, "weight:"},
	} {
		c.change(&c.record)
		got := "valid"
		if err := new(Override).UnmarshalJSON(encode(c.record)); err != nil {
			got = err.Error()
		}
		wantEqual(t, c.name+" is valid", got == "valid", c.want == "valid")
		wantText(t, c.name, got, c.want)
	}
}

func TestFlagsOfOtherActionsAreDropped(t *testing.T) {
	want := mark(Key{Real: node}, 1, "lb1", Enable)
	sent := want
	sent.Ended, sent.MoveSessions = true, true
	var got Override
	if err := got.UnmarshalJSON(encode(sent)); err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "received", got, want)
	request := Request{Wish: Enable, By: "root", MoveSessions: true}
	wantEqual(t, "requested", request.override(want.Key, want.Version, time.Now()), want)
}

func TestPageHasAtLeastOneRecord(t *testing.T) {
	_, n := Page([]Override{done(webNode, 1, "lb1"), done(webNode, 2, "lb1")}, 1)
	wantEqual(t, "records", n, 1)
}

// TestOrderOfSending requires what applies before what has ended, so that a slow link delays nothing that counts.
func TestOrderOfSending(t *testing.T) {
	ended := mark(Key{Real: node}, 2, "lb1", Drain)
	ended.Ended = true
	b, _ := Set{}.Merge([]Override{ended, done(webNode, 2, "lb1"), mark(Key{Real: other}, 1, "lb1", Disable)})
	var got []Action
	for _, m := range b.newsFor(Set{}) {
		got = append(got, cmp.Or(m.Wish, "result"))
	}
	wantEqual(t, "order", fmt.Sprint(got), "[disable drain result]")
}
