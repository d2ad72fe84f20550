package mirror

import (
	"bytes"
	"testing"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

func TestEndingsOfOpen(t *testing.T) {
	type step func(*Table)
	report := func(list ...conns.Entry) step { return func(t *Table) { t.Add(encode(list...)) } }
	receive := func(list ...conns.Entry) step { return func(t *Table) { t.addCopies(encode(list...)) } }
	nothing := report()
	open := tcp(1, web1)
	closed := inState(open, "CLOSE", 10)
	conn, _ := records.ConnOf(open)
	for _, c := range []struct {
		name          string
		before, since step
		ends          bool
	}{
		{"unknown", nothing, nothing, false},
		{"idle", report(open, open), nothing, true},
		{"idle since a failover", receive(open), nothing, true},
		{"young", nothing, report(open), true},
		{"closed", report(closed), nothing, false},
		{"on another server", report(tcp(1, web2)), nothing, false},
		{"the client is back", report(open), report(open), false},
		{"the client is back on another director", report(open), receive(open), false},
		{"young, and the client is back", nothing, report(open, closed, open), false},
		{"the earlier record is lost", report(open), func(t *Table) { t.Forget(); report(open)(t) }, false},
	} {
		mirror, _ := newTable()
		c.before(mirror)
		since := mirror.NextGeneration()
		c.since(mirror)
		var want []byte
		if c.ends {
			want = conn.Ending()
		}
		if got := mirror.EndingsOfOpen([]records.Conn{conn}, since); !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, want %x", c.name, got, want)
		}
	}
}
