package doctor

import (
	"context"
	"io/fs"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// timedList has so many entries, each of which takes some time, and then an error or nil.
type timedList struct {
	conns.Source
	entries int
	each    time.Duration
	err     error
}

func (l timedList) Whole(context.Context) conns.Entries {
	return func(yield func(conns.Entry, error) bool) {
		for range l.entries {
			if time.Sleep(l.each); !yield(conns.Entry{}, nil) {
				return
			}
		}
		if l.err != nil {
			yield(conns.Entry{}, l.err)
		}
	}
}

func TestWriterClients(t *testing.T) {
	virtual := func(protocol table.Protocol, exclusive bool) config.Virtual {
		key := table.ByAddr(protocol, netip.MustParseAddrPort("192.0.2.1:5432"))
		return config.Virtual{Name: "db", Service: table.Service{ServiceKey: key}, Exclusive: exclusive}
	}
	writer, slow := virtual(table.TCP, true), timedList{entries: 2000, each: time.Millisecond}
	pair := new(config.Cluster)
	pair.Sync.Enabled = true
	for _, tt := range []struct {
		name         string
		virtual      config.Virtual
		cluster      *config.Cluster
		list         timedList
		warns, blind bool
	}{
		{name: "a slow list", virtual: writer, list: slow, warns: true},
		{name: "a fast one", virtual: writer, list: timedList{entries: 2000, each: time.Microsecond}},
		{name: "a short one stalls", virtual: writer, list: timedList{entries: 10, each: time.Second}},
		{name: "time is up", virtual: writer, list: timedList{entries: 2000, err: context.DeadlineExceeded}, warns: true},
		{name: "it can't be read", virtual: writer, list: timedList{entries: 2000, err: fs.ErrPermission}, blind: true},
		{name: "a pair", virtual: writer, cluster: pair, list: slow},
		{name: "a pair without sync", virtual: writer, cluster: new(config.Cluster), list: slow, warns: true},
		{name: "no writer", virtual: virtual(table.TCP, false), list: slow},
		{name: "UDP", virtual: virtual(table.UDP, true), list: slow},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &Facts{Config: &config.Config{Virtuals: []config.Virtual{tt.virtual}, Cluster: tt.cluster}}
			f.table.Entries = uint64(tt.list.entries)
			f.timeList(t.Context(), tt.list)
			if got := len(writerClients(f)) > 0; got != tt.warns || f.slowList != tt.warns {
				t.Errorf("%s: warns is %t and slowList %t, want %t", tt.name, got, f.slowList, tt.warns)
			}
			if got := slices.Contains(f.Blind, writerCheck); got != tt.blind {
				t.Errorf("%s: blind is %t, want %t", tt.name, got, tt.blind)
			}
		})
	}
}
