package event_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/event"
)

func TestSelect(t *testing.T) {
	list := []event.Event{
		{Seq: 1, Kind: event.Verdict, Virtual: "web", Real: "192.168.0.101:80"},
		{Seq: 2, Kind: event.Weight, Virtual: "web", Real: "192.168.0.102:80"},
		{Seq: 3, Kind: event.Verdict, Virtual: "mail", Real: "[fd00::101]:25"},
		{Seq: 4, Kind: event.Daemon, Text: "The director started.", Details: []string{"line 3"}},
	}
	for _, tt := range []struct {
		name string
		q    event.Query
		want []uint64
	}{
		{"all", event.Query{}, []uint64{1, 2, 3, 4}},
		{"after", event.Query{After: 2}, []uint64{3, 4}},
		{"the oldest", event.Query{Limit: 2}, []uint64{1, 2}},
		{"the newest", event.Query{Limit: 2, Newest: true}, []uint64{3, 4}},
		{"kind", event.Query{Kinds: []event.Kind{event.Verdict}}, []uint64{1, 3}},
		{"kinds, the newest", event.Query{Kinds: []event.Kind{event.Verdict, event.Daemon}, Limit: 1, Newest: true}, []uint64{4}},
		{"virtual", event.Query{Virtual: "web"}, []uint64{1, 2}},
		{"real", event.Query{Real: "192.168.0.101:80"}, []uint64{1}},
		{"machine", event.Query{Real: "192.168.0.102"}, []uint64{2}},
		{"IPv6 machine", event.Query{Real: "fd00::101"}, []uint64{3}},
		{"IPv6 machine in brackets", event.Query{Real: "[fd00::101]"}, []uint64{3}},
		{"words", event.Query{Search: "WEB  verdict"}, []uint64{1}},
		{"words in the text and the details", event.Query{Search: "the line"}, []uint64{4}},
		{"nobody", event.Query{Real: "192.168.0.10"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []uint64
			for _, e := range event.Select(list, tt.q) {
				got = append(got, e.Seq)
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
