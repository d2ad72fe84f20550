package relay

import (
	"bytes"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
)

func connection(n byte) []byte {
	return append([]byte{0, 6, 0, minRecord, 0, 0, 0, 0, 0, 1, 4, n, 0, 80}, make([]byte, minRecord-14)...)
}

func FuzzRecords(f *testing.F) {
	f.Add(bytes.Repeat(connection(1), 300))
	f.Add((&markers{addr: netip.IPv6Loopback()}).record(7))
	f.Fuzz(func(t *testing.T, list []byte) {
		var got []byte
		for m := range pack(list, 9, writeSize) {
			n := 0
			for record := range records.Split(body(m)) {
				markerPort(record)
				got, n = append(got, record...), n+1
			}
			if size := int(m[2])<<8 | int(m[3]); m[1] != 9 || int(m[4]) != n || size != len(m)&0xffff {
				t.Fatalf("the header % x for %d records in %d bytes", m[:headerSize], n, len(m))
			}
		}
		if want := slices.Concat(slices.Collect(records.Split(list))...); !bytes.Equal(got, want) {
			t.Errorf("%d bytes of %d", len(got), len(want))
		}
	})
}

// Markers stay on this machine, and the kernel sends the last one of a message without its padding.
func TestMarkersAreNotPassedOn(t *testing.T) {
	for _, addr := range []string{"127.0.0.1", "::1"} {
		marker := (&markers{addr: netip.MustParseAddr(addr)}).record(7)
		marker = append(marker, make([]byte, sequenceSize+2)...) // the kernel adds these, and IP_VS_CONN_F_SYNC
		marker[3], marker[7] = marker[3]+sequenceSize, marker[7]|0x20
		var b batch
		b.add(slices.Concat(emptyMessage(1), connection(1), marker, connection(2), marker[:len(marker)-2]))
		if !bytes.Equal(b.records, append(connection(1), connection(2)...)) || !slices.Equal(b.markers, []uint16{7, 7}) {
			t.Errorf("%s: %+v", addr, b)
		}
	}
}

func TestDemand(t *testing.T) {
	var d demand
	var traffic counters.Traffic
	now := time.Now()
	for _, tt := range []struct {
		name                 string
		after                time.Duration
		connections, packets uint64
		due                  bool
		pause                time.Duration
	}{
		{"no traffic", quietInterval, 0, 0, false, quietInterval},
		{"only old connections", quietInterval, 0, 1000, false, quietInterval},
		{"a SYN", quietInterval, 1, 1, true, slowInterval},
		{"its client is far away", slowInterval, 0, 0, false, slowInterval},
		{"its ACK", slowInterval, 0, 1, true, slowInterval},
		{"a burst", slowInterval, 5, 10, true, busyInterval},
		{"a later packet", 2 * handshakeTime, 0, 1, false, quietInterval},
		{"the connections fill the messages", quietInterval, 1000, 5000, false, fullInterval},
		{"they have stopped", quietInterval, 0, 0, true, busyInterval},
	} {
		now, traffic = now.Add(tt.after), counters.Traffic{Connections: traffic.Connections + tt.connections, Packets: traffic.Packets + tt.packets}
		if due, pause := d.next(now, traffic); due != tt.due || pause != tt.pause {
			t.Errorf("%s: due %t, pause %v", tt.name, due, pause)
		}
	}
}

func TestSilence(t *testing.T) {
	// One letter for each check. m: a message; u: markers are unanswered; b: both; a dot: neither.
	for _, tt := range []struct{ name, checks, want string }{
		{"no traffic", "m......", "......."},
		{"a firewall, and its end", "m.uuuum", "....SS."},
		{"a message just before the firewall", "mbuuuuu", ".....SS"},
		{"a busy machine", "mbbbbbb", "......."},
		{"only the markers fail", "mubuuuuu", "........"},
	} {
		var s silence
		got := ""
		for _, c := range tt.checks {
			if s.next(c == 'u' || c == 'b', c == 'm' || c == 'b') {
				got += "S"
			} else {
				got += "."
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p patience
		for _, tt := range []struct {
			name                string
			quiet, away, waited time.Duration // before the message; the backup, from then on
		}{
			{"the backup runs", 0, 0, 0},
			{"it is replaced after a quiet spell", time.Minute, time.Second, time.Second},
			{"it stays away", 0, time.Hour, backupPause},
			{"what has queued up is dropped at once", 0, time.Hour, 0},
			{"it came back unnoticed, and is replaced", time.Minute, time.Second, time.Second},
		} {
			time.Sleep(tt.quiet)
			began := time.Now()
			p.try(t.Context(), func() error {
				if time.Since(began) < tt.away {
					return errNoBackup
				}
				return nil
			})
			if waited := time.Since(began); waited != tt.waited {
				t.Errorf("%s: waited %v, want %v", tt.name, waited, tt.waited)
			}
		}
	})
}

// With [sysctl] manage = true, the relay finds nothing wrong, and its cures name the same values.
func TestNeededSysctlsAreSet(t *testing.T) {
	settings := sysctl.ForSync(nil)
	for _, n := range neededSysctls {
		i := slices.IndexFunc(settings, func(s sysctl.Setting) bool { return s.Key == n.key })
		if i < 0 || !n.valid.MatchString(settings[i].Value) || !strings.Contains(n.cure, settings[i].Value) {
			t.Errorf("%s differs from sysctl.ForSync", n.key)
		}
	}
}

func TestPushIntervalFollowsRate(t *testing.T) {
	for rate, want := range map[int]time.Duration{1: slowInterval, 40: slowInterval, 110: busyInterval, 1000: busyInterval} {
		var d demand
		var pause time.Duration
		start := time.Now()
		for passed := time.Duration(0); passed < time.Second; passed += pause {
			n := uint64(1 + float64(rate)*passed.Seconds())
			_, pause = d.next(start.Add(passed), counters.Traffic{Connections: n, Packets: 2 * n})
		}
		if pause != want {
			t.Errorf("%d connections a second: a push every %v, want %v", rate, pause, want)
		}
	}
}

// Directors with different kernels send the same record for an invalid template.
func TestInvalidTemplatesAreSentAlike(t *testing.T) {
	const template, open = "00001000", "00000000"
	record := func(flags, ports string) string {
		return "00060024" + flags + "0001" + ports + "00000000" + "0000012c" + "c0a80001" + "c0a80069" + "c0a80065"
	}
	for _, tt := range []struct{ name, flags, ports, want string }{
		{"Linux 6.1", template, "0000ffffffff", "0000ffff0000"},
		{"Linux 7.1", template, "00000050ffff", "0000ffff0000"},
		{"a valid template", template, "000000500050", "000000500050"},
		{"a connection", open, "d4310050ffff", "d4310050ffff"},
	} {
		message, err := hex.AppendDecode(emptyMessage(1), []byte(record(tt.flags, tt.ports)))
		if err != nil {
			t.Fatal(err)
		}
		var b batch
		b.add(message)
		if got, want := hex.EncodeToString(b.records), record(tt.flags, tt.want); got != want {
			t.Errorf("%s:\n got %s\nwant %s", tt.name, got, want)
		}
	}
}
