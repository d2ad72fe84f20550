package mirror

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/compare"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// slowList is a kernel's list whose entries each take some time.
type slowList struct {
	conns.Kernel
	entries []conns.Entry
	each    time.Duration
}

func (l *slowList) Whole(ctx context.Context) conns.Entries { return l.List(ctx) }

func (l *slowList) List(ctx context.Context) conns.Entries {
	return func(yield func(conns.Entry, error) bool) {
		for _, e := range l.entries {
			if time.Sleep(l.each); !yield(e, ctx.Err()) || ctx.Err() != nil {
				return
			}
		}
	}
}

// counting is a machine whose kernel counts so many entries.
type counting struct {
	machine
	size int
}

func (m counting) countEntries(context.Context) (int, error) { return m.size, nil }

func (counting) isCrowded() bool { return false }

// wholeReader reads a mirror without a gap, beside a kernel that counts size entries.
func wholeReader(list conns.Source, size int) *Reader {
	mirror, _ := newTable()
	mirror.gap.cause, mirror.machine = noGap, counting{size: size}
	return &Reader{Table: mirror, Kernel: list, ReportsAll: func() bool { return true }}
}

func TestFallbackNeedsReports(t *testing.T) {
	for _, reports := range []bool{false, true} {
		r := Reader{ReportsAll: func() bool { return reports }}
		if got := r.HasFallback(); got != reports {
			t.Errorf("the kernel reports all: %t; has a fallback: %t", reports, got)
		}
	}
}

func collect(list conns.Entries) (entries []conns.Entry, err error) {
	for e, err := range list {
		if err != nil {
			return entries, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func inState(e conns.Entry, state string, left int) conns.Entry {
	e.State, e.Left = state, left
	return e
}

func TestReaderChoosesSource(t *testing.T) {
	// The kernel has a handshake on port 1, and connections on 2 and 3. The mirror has 2, 3, and 4, which was cut.
	listed := []conns.Entry{inState(tcp(1, web1), "SYN_RECV", 60), tcp(2, web1), tcp(3, web1)}
	const short, long, fast, slow = 3, compare.LargeTable, 0, 400 * time.Millisecond
	whole, list := (*Reader).Whole, (*Reader).List
	unfilled := func(r *Reader) { r.Table.Forget(); r.Table.Add(encode(tcp(3, web1))) }
	overflowed := func(r *Reader) { r.Table.Overflowed(); r.Table.Add(encode(tcp(3, web1))) }
	reportsAll := true
	omits := func(*Reader) { reportsAll = false }
	inFlush := func(f func(*Reader)) func(*Reader) {
		return func(r *Reader) { r.Table.Backup.(*kernel).flush = func() { f(r) } }
	}
	for _, tt := range []struct {
		name    string
		read    func(*Reader, context.Context) conns.Entries
		size    int
		each    time.Duration
		fault   func(*Reader)
		want    []uint16
		wantErr error
	}{
		{"a short list is exact", whole, short, fast, nil, []uint16{1, 2, 3}, nil},
		{"a long one isn't read", whole, long, fast, nil, []uint16{2, 3, 4}, nil},
		{"a slow one is completed", whole, short, slow, nil, []uint16{1, 2, 3, 4}, nil},
		{"List reads a long one that is fast", list, long, fast, nil, []uint16{1, 2, 3}, nil},
		{"List says what is from the mirror", list, long, slow, nil, []uint16{1, 2, 3, 4}, conns.ErrApproximate},
		{"a gap needs the long list", whole, long, fast, unfilled, []uint16{1, 2, 3}, nil},
		{"a gap and a slow list", whole, long, slow, unfilled, []uint16{1, 2, 3}, context.DeadlineExceeded},
		{"traffic has caused the gap", whole, long, fast, overflowed, []uint16{3}, conns.ErrTooSlow},
		{"List has all its time then", list, long, 300 * time.Millisecond, overflowed, []uint16{1, 2, 3}, nil},
		{"the kernel omits records", whole, long, slow, omits, []uint16{1, 2, 3, 4}, context.DeadlineExceeded},
		{"a gap begins meanwhile", whole, long, fast, inFlush(unfilled), []uint16{3}, errGap},
		{"it begins to omit meanwhile", whole, long, fast, inFlush(omits), []uint16{2, 3, 4}, errGap},
		{
			"a gap ends meanwhile", whole, long, fast,
			inFlush(func(r *Reader) { unfilled(r); r.Table.gap.cause = noGap }),
			[]uint16{3},
			errGap,
		},
		{
			"the newest record is awaited", whole, long, fast,
			inFlush(func(r *Reader) { r.Table.Add(encode(tcp(5, web1))) }),
			[]uint16{2, 3, 4, 5},
			nil,
		},
		{
			"it comes too late", whole, long, fast,
			inFlush(func(*Reader) { time.Sleep(2 * time.Second) }),
			[]uint16{2, 3, 4},
			context.DeadlineExceeded,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := wholeReader(&slowList{entries: listed, each: tt.each}, tt.size)
			reportsAll, r.ReportsAll = true, func() bool { return reportsAll }
			r.Table.Add(encode(tcp(2, web1), tcp(3, web1), tcp(4, web1)))
			if tt.fault != nil {
				tt.fault(r)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			entries, err := collect(tt.read(r, ctx))
			var got []uint16
			for _, e := range entries {
				got = append(got, e.Client.Port())
			}
			if slices.Sort(got); !slices.Equal(got, tt.want) || !errors.Is(err, tt.wantErr) {
				t.Errorf("%s: got %v and %v, want %v and %v", tt.name, got, err, tt.want, tt.wantErr)
			}
		})
	}
}

func TestReaderListsAsKernelDoes(t *testing.T) {
	ipv6 := tcp(1, at("[fd00::2]:80"))
	ipv6.Client, ipv6.Virtual = at("[fd00::9]:1"), at("[fd00::1]:80")
	ipv6Service := records.Service{Key: table.ByAddr(table.TCP, ipv6.Virtual), Reals: []table.Real{{Addr: ipv6.Real}}}
	pickIPv6 := records.NewFilter([]records.Service{ipv6Service}, []netip.Addr{ipv6.Virtual.Addr()})
	withEngine := template(web1)
	withEngine.Engine = true
	withOption := func(record []byte) []byte {
		record[3] += 4
		return append(record, 2, 2, 'i', 'd')
	}
	aged := func(e conns.Entry) []conns.Entry { return []conns.Entry{inState(e, e.State, max(e.Left-20, 0))} }
	open, closed := tcp(1, web1), inState(tcp(1, web1), "FIN_WAIT", 120)
	for _, tt := range []struct {
		name   string
		record []byte
		want   []conns.Entry
	}{
		{"a connection", encode(open), aged(open)},
		{"a closed one", encode(closed), aged(closed)},
		{"one with sequence numbers", withOption(encode(open)), aged(open)},
		{"IPv6", pickIPv6.Append(nil, ipv6), aged(ipv6)},
		{"a flow", encode(udp(web1)), aged(udp(web1))},
		{"a template", encode(template(web1)), aged(template(web1))},
		{"one of a persistence engine", withOption(encode(template(web1))), aged(withEngine)},
		{"packets may have renewed it", encode(inState(open, open.State, 10)), aged(inState(open, open.State, 10))},
		{"it has expired", encode(inState(open, open.State, 9)), nil},
		{"a handshake that may have ended", encode(inState(open, "SYN_RECV", 900)), nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := wholeReader(&slowList{}, compare.LargeTable)
			r.Table.Add(tt.record)
			time.Sleep(20 * time.Second)
			if got, err := collect(r.Whole(t.Context())); err != nil || !slices.Equal(got, tt.want) {
				t.Errorf("%s: got %v and %v, want %v", tt.name, got, err, tt.want)
			}
		})
	}
}

// manyReader reads a mirror that has more entries than one part.
func manyReader() (r *Reader, entries int) {
	r, entries = wholeReader(&slowList{}, compare.LargeTable), 3*entriesPerLock+1
	for port := range entries {
		r.Table.Add(encode(tcp(uint16(1+port), web1)))
	}
	return r, entries
}

func TestRecordsPassWhileReaderYields(t *testing.T) {
	r, want := manyReader()
	got := map[uint16]bool{}
	for e := range r.Whole(t.Context()) {
		got[e.Client.Port()] = true
		r.Table.Add(encode(udp(web1))) // it would wait forever for a lock that the reader holds
	}
	if len(got) != want {
		t.Errorf("got %d connections, want %d", len(got), want)
	}
}

func TestReaderEndsWithForgottenMirror(t *testing.T) {
	r, _ := manyReader()
	got, last := 0, error(nil)
	for _, err := range r.Whole(t.Context()) {
		if last = err; err == nil {
			got++
			r.Table.Forget()
		}
	}
	if got != entriesPerLock || !errors.Is(last, errGap) {
		t.Errorf("got %d entries and %v, want %d and %v", got, last, entriesPerLock, errGap)
	}
}

func TestReaderStopsForItsCaller(t *testing.T) {
	r, _ := manyReader()
	for range r.Whole(t.Context()) {
		break
	}
	if !r.Table.mu.TryLock() {
		t.Error("the mirror is locked, want it free")
	}
}
