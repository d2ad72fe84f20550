package firewall

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestTranslator(t *testing.T) {
	does := func(applies truth, o outcome) rule { return rule{always(applies), decide(verdict{outcome: o})} }
	dnat := does(yes, diverted)
	for _, tt := range []struct {
		name     string
		raw, nat []rule
		want     bool
	}{
		{"no rules", nil, nil, false},
		{"a rule for the port", nil, []rule{dnat}, true},
		{"for another port", nil, []rule{does(no, diverted)}, false},
		{"for some clients", nil, []rule{does(maybe, diverted)}, false},
		{"to one of several containers", nil, []rule{does(maybe, diverted), dnat}, true},
		{"the VIP is exempt", nil, []rule{does(yes, accepted), dnat}, false},
		{"the VIP is not tracked", []rule{{notrack}}, []rule{dnat}, false},
		{"all clients are dropped before", []rule{does(yes, dropped)}, []rule{dnat}, false},
		{"some are", []rule{does(maybe, dropped)}, []rule{dnat}, true},
		{"a queue takes them before", []rule{does(yes, diverted)}, nil, false},
	} {
		ip := &filterTable{family: unix.NFPROTO_IPV4}
		rs := ruleset{chains: []*chain{
			{table: ip, hook: unix.NF_INET_PRE_ROUTING, priority: -300, policy: accepted, rules: tt.raw},
			{table: ip, hook: unix.NF_INET_PRE_ROUTING, priority: -100, policy: accepted, rules: tt.nat, nat: true},
		}}
		if got := rs.translator(packet{family: table.IPv4, state: stateNew}) != nil; got != tt.want {
			t.Errorf("%s: got %v", tt.name, got)
		}
		if rs.translator(packet{family: table.IPv6, state: stateNew}) != nil {
			t.Errorf("%s: a rule for IPv4 translates IPv6", tt.name)
		}
	}
}
