package doctor

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/cluster/icmp"
)

// ClockOffset is how far another machine's clock is ahead of the local clock. The
// true value lies within Offset ± Error.
type ClockOffset struct {
	Offset, Error time.Duration
}

const skewCheck = "clock-skew"

// skewAllowed is the largest difference that is not reported. Drains end on time to
// about a second; see docs/drain.md.
const skewAllowed = time.Second

func clockSkew(f *Facts) (out []Finding) {
	if f.onlyAddresses() {
		return nil
	}
	for addr, s := range f.Skews {
		if s.Offset.Abs()-s.Error <= skewAllowed {
			continue
		}
		word := "ahead of"
		if s.Offset < 0 {
			word = "behind"
		}
		out = append(out, Finding{
			Object: addr.String(),
			Reason: fmt.Sprintf("the clock of that director is %.1f s %s this machine's (ICMP timestamps, ± %.3f s)",
				s.Offset.Abs().Seconds(), word, s.Error.Seconds()),
			Fix: "`chronyc tracking` or `timedatectl timesync-status` on both shows which clock is wrong",
		})
	}
	return out
}

// ICMP timestamp messages (RFC 792) carry a machine's time of day.
const (
	timestampRequest = 13
	timestampReply   = 14
	day              = 24 * time.Hour
	nonstandard      = 1 << 31 // set if the time is not in milliseconds since midnight UT
)

// timeOfDay returns t in the ICMP format: milliseconds since midnight UT.
func timeOfDay(t time.Time) uint32 {
	return uint32(t.UTC().Sub(t.UTC().Truncate(day)) / time.Millisecond)
}

// timestampQuery builds an ICMP timestamp request that is sent at the time of day now.
func timestampQuery(id, seq uint16, now uint32) []byte {
	var times [12]byte // the other machine fills in the second and the third
	binary.BigEndian.PutUint32(times[:], now)
	return icmp.Request(timestampRequest, id, seq, times[:])
}

// parseTimestampReply parses a reply that was received at the time of day back. It
// returns the ID and the sequence number of the request and the offset of the other
// clock. Times of day wrap at midnight, so offsets up to half a day are measured.
func parseTimestampReply(b []byte, back uint32) (id, seq uint16, s ClockOffset, ok bool) {
	if len(b) < 20 || b[0] != timestampReply || b[1] != 0 {
		return 0, 0, ClockOffset{}, false
	}
	sent, received, answered := binary.BigEndian.Uint32(b[8:]), binary.BigEndian.Uint32(b[12:]), binary.BigEndian.Uint32(b[16:])
	for _, t := range []uint32{sent, received, answered, back} {
		if t&nonstandard != 0 || time.Duration(t)*time.Millisecond >= day {
			return 0, 0, ClockOffset{}, false
		}
	}
	there, here := timeOfDayDiff(received, sent), timeOfDayDiff(answered, back)
	trip := timeOfDayDiff(back, sent)
	// Each time is truncated to a millisecond.
	s = ClockOffset{Offset: (there + here) / 2, Error: max(trip, 0)/2 + time.Millisecond}
	return binary.BigEndian.Uint16(b[4:]), binary.BigEndian.Uint16(b[6:]), s, true
}

// timeOfDayDiff returns a − b on a 24-hour clock, from −12 h to 12 h.
func timeOfDayDiff(a, b uint32) time.Duration {
	d := (time.Duration(a) - time.Duration(b)) * time.Millisecond
	switch {
	case d >= day/2:
		d -= day
	case d < -day/2:
		d += day
	}
	return d
}

// clockWait is how long measureClocks waits for replies.
const clockWait = 300 * time.Millisecond

// measureClocks measures the clock offsets of the other directors with ICMP
// timestamps. It omits directors that do not reply (firewalls often drop these
// messages) and directors with IPv6 addresses, because ICMPv6 has no such message.
func (f *Facts) measureClocks(ctx context.Context) {
	f.Skews = map[netip.Addr]ClockOffset{}
	if f.Config == nil || f.Config.Cluster == nil {
		return
	}
	conn, err := icmp.Open(false, timestampReply)
	if err == nil {
		defer conn.Close()
		err = conn.BindToDevice(f.Net.Home)
	}
	if err != nil {
		f.unknown("the other directors' clocks", withPermissionHint(err), skewCheck)
		return
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	id := uint16(rand.Uint32())
	var asked []netip.Addr
	for _, j := range f.Config.Cluster.Join {
		if addr := j.Addr(); addr.Is4() {
			b := timestampQuery(id, uint16(len(asked)), timeOfDay(time.Now()))
			asked = append(asked, addr)
			_ = conn.Send(netip.Addr{}, addr, b) // without a route there is no reply
		}
	}
	_ = conn.SetReadDeadline(time.Now().Add(clockWait)) // fails only if ctx has ended
	buf := make([]byte, 1500)
	for len(f.Skews) < len(asked) {
		b, from, err := conn.Receive(buf)
		if err != nil {
			return // the deadline has passed
		}
		theirs, seq, s, ok := parseTimestampReply(b, timeOfDay(time.Now()))
		if ok && theirs == id && int(seq) < len(asked) && from == asked[seq] {
			f.Skews[asked[seq]] = s
		}
	}
}

func clock(f *Facts) []Finding {
	if !f.Unsynced || f.Config == nil || f.Config.Cluster == nil || f.onlyAddresses() {
		return nil // the clock matters only in a cluster, for drains
	}
	return []Finding{{
		Object: "this machine",
		Reason: "the kernel reports that its clock is not synchronized (adjtimex: STA_UNSYNC)",
		Fix:    "apt install chrony, or timedatectl set-ntp true",
	}}
}
