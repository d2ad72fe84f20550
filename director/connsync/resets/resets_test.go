package resets

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/connsync/mirror"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

func segment(from, to netip.AddrPort, flags byte, seq uint32) []byte {
	tcp := packet.TCP(from, to, flags)
	binary.BigEndian.PutUint32(tcp[4:], seq)
	return packet.IP(unix.IPPROTO_TCP, from.Addr(), to.Addr(), tcp)
}

// round is what the socket has at one reading.
type round struct {
	resets int
	more   bool
	takes  time.Duration
}

// script is the socket and the rest of connection sync. It logs the calls.
type script struct {
	rounds     []round
	generation mirror.Generation
	began      time.Time
	inFlush    func()
	log        []string
}

func (s *script) Receive(_ int, take func([]byte, *unix.SockaddrLinklayer)) bool {
	if len(s.rounds) == 0 {
		return false
	}
	r := s.rounds[0]
	s.rounds = s.rounds[1:]
	time.Sleep(r.takes)
	for range r.resets {
		take(segment(at("10.0.0.1:8080"), client, packet.RST, 1), nil)
	}
	return r.more
}

func (s *script) NextGeneration() mirror.Generation {
	s.generation++
	return s.generation
}

func (s *script) Flush(context.Context) {
	s.log = append(s.log, fmt.Sprint("flush at ", time.Since(s.began)))
	s.inFlush()
}

func (s *script) End(list []records.Conn, since mirror.Generation) {
	s.log = append(s.log, fmt.Sprintf("%d since %d", len(list), since))
}

func TestRounds(t *testing.T) {
	one := round{resets: 1}
	for _, c := range []struct {
		name   string
		rounds []round
		stops  bool
		want   []string
	}{
		{name: "no reset"},
		{name: "a late reset", rounds: []round{{}, {}, one}, want: []string{"flush at 750ms", "1 since 2"}},
		{name: "many", rounds: []round{{resets: 70}}, want: []string{"flush at 250ms", "64 since 0", "6 since 0"}},
		{
			name: "old resets are left", rounds: []round{{more: true}, one, one},
			want: []string{"flush at 500ms", "1 since 0", "flush at 750ms", "1 since 2"},
		},
		{
			name: "much work", rounds: []round{{takes: 100 * time.Millisecond}, one},
			want: []string{"flush at 3.35s", "1 since 1"},
		},
		{name: "a failover in the flush", rounds: []round{one}, stops: true, want: []string{"flush at 250ms"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			s := &script{rounds: c.rounds, began: time.Now(), inFlush: func() {}}
			if c.stops {
				s.inFlush = cancel
			}
			r := New(s)
			r.Follow(fileWith(t, web))
			r.read(ctx, s, 0)
			if !slices.Equal(s.log, c.want) {
				t.Errorf("%s: got %q, want %q", c.name, s.log, c.want)
			}
		})
	}
}

func TestFilter(t *testing.T) {
	ends := map[uint16]netip.AddrPort{unix.ETH_P_IP: at("10.0.0.1:80"), unix.ETH_P_IPV6: at("[fd00::1]:80")}
	for version, end := range ends {
		program := filter(version)
		program = append(program[:len(program)-len(packet.FromOtherMachines)], packet.Accept) // only a kernel runs those
		vm, err := bpf.NewVM(program)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			name  string
			flags byte
			seq   uint32
			want  bool
		}{
			{"a reset", packet.RST | packet.ACK, 1, true},
			{"the refusal of a SYN", packet.RST | packet.ACK, 0, false},
			{"a FIN", packet.FIN | packet.ACK, 1, false},
		} {
			if n, err := vm.Run(segment(end, end, c.flags, c.seq)); (n > 0) != c.want || err != nil {
				t.Errorf("%s from %v: %d bytes pass, %v; want it to pass: %t", c.name, end, n, err, c.want)
			}
		}
	}
}
