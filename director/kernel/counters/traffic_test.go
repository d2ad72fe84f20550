package counters

import (
	"fmt"
	"testing"
	"time"
)

func TestParseTraffic(t *testing.T) {
	const text = `       Total Incoming Outgoing         Incoming         Outgoing
CPU    Conns  Packets  Packets            Bytes            Bytes
  0       1A      100        0             4000                0
  A 100000001        2        0               80                0
  ~       10       F0        0             3000                0

     Conns/s   Pkts/s   Pkts/s          Bytes/s          Bytes/s
           5       10        0              400                0
`
	if got, want := parseTraffic([]byte(text)), (Traffic{Connections: 0x10000001b, Packets: 0x102}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestMeter(t *testing.T) {
	text := func(connections, packets int) []byte { // of each of two processors, and in each direction
		line := fmt.Sprintf("%8X %8X %8X                0                0\n", connections, packets, packets)
		return []byte("       Total Incoming Outgoing         Incoming         Outgoing\n" +
			"CPU    Conns  Packets  Packets            Bytes            Bytes\n  0 " + line + "  1 " + line + "  ~ " + line +
			"\n     Conns/s   Pkts/s   Pkts/s          Bytes/s          Bytes/s\n    " + line)
	}
	var m Meter
	for i, step := range []struct {
		connections, packets int
		perSecond            float64
		busy                 bool
	}{
		{900, 900_000, 0, false}, // from before the start
		{910, 904_999, 10, false},
		{910, 909_999, 0, true},
		{0, 0, 0, false}, // ipvsadm -Z
	} {
		m.update(parseTraffic(text(step.connections, step.packets)), time.Unix(2*int64(i), 0))
		if int(m.Connections) != int(step.perSecond) || m.Busy() != step.busy {
			t.Errorf("step %d: %+v", i, m)
		}
	}
}
