package override

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestDrainWithInactiveConnections(t *testing.T) {
	r := status.Real{State: status.StateDraining, Inactive: 3, Hold: &status.Override{}}
	const mark, tcp, udp = "fwmark 118/ipv4", "192.0.2.10:443/tcp", "192.0.2.10:443/udp"
	for _, c := range []struct {
		service string
		ports   []string
		want    string
	}{
		{udp, nil, "3 UDP flows left"},
		{tcp, nil, "no connections left"},
		{mark, nil, "3 inactive connections left"},
		{mark, []string{udp}, "3 UDP flows left"},
		{mark, []string{tcp}, "no connections left"},
		{mark, []string{tcp, udp}, "0 connections and 3 UDP flows or closed connections left"},
	} {
		if got := nextStep(&r, &status.Virtual{Service: c.service, Ports: c.ports}); !strings.Contains(got, c.want) {
			t.Errorf("%s %v: got %q, want %q", c.service, c.ports, got, c.want)
		}
	}
}
