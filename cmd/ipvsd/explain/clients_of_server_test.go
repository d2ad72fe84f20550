package explain

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

func farmWithClients() *status.Status {
	return &status.Status{Active: true, Virtuals: []status.Virtual{
		{Name: "web", Reals: []status.Real{
			{Name: "web1", Address: "192.0.2.11:80", Active: 1},
			{Name: "app1", Address: "192.0.2.12:8001", Inactive: 1},
			{Name: "app2", Address: "192.0.2.12:8002", Sessions: 1},
			{Name: "idle", Address: "192.0.2.13:80"},
		}},
		{Name: "mail", Reals: []status.Real{{Name: "web1", Address: "192.0.2.11:25", Active: 1}}},
		{Name: "web6", Reals: []status.Real{{Name: "web1", Address: "[2001:db8::11]:80", Active: 1}}},
	}}
}

func TestWhoseClientsAreListed(t *testing.T) {
	for about, want := range map[string]string{
		"web1":          "[192.0.2.11:0 [2001:db8::11]:0]",
		"192.0.2.11:25": "[192.0.2.11:25]",
		"app1":          "[192.0.2.12:8001]",
		"app2":          "[192.0.2.12:8002]",
		"192.0.2.12":    "[192.0.2.12:0]",
		"idle":          "no search",
		"web":           "no search",
	} {
		got := "no search"
		j := Journal{Status: farmWithClients(), ListClients: func(reals []netip.AddrPort) (status.Clients, error) {
			got = fmt.Sprint(reals)
			return status.Clients{}, nil
		}}
		if _, err := j.Explain(t.Context(), Question{About: about}); err != nil {
			t.Fatal(err)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", about, got, want)
		}
	}
}

func TestClientsOfServer(t *testing.T) {
	busiest := []status.ServerClient{
		{Client: "198.51.100.1", Connections: 10, Sessions: 1},
		{Client: "198.51.100.2", Connections: 1},
		{Client: "203.0.113.0/24", Sessions: 2},
	}
	const list = "    198.51.100.1: 10 connections, 1 sticky session\n    198.51.100.2: 1 connection\n" +
		"    203.0.113.0/24: 2 sticky sessions\n"
	const incomplete = "has at least 3 clients; the list is incomplete.\n" + list
	for _, tt := range []struct {
		name  string
		found status.Clients
		err   error
		want  string
	}{
		{"all", status.Clients{Busiest: busiest}, nil, "web1 has 3 clients.\n" + list},
		{"more", status.Clients{Busiest: busiest, Others: 5}, nil, "has 8 clients.\n" + list + "    and 5 more\n"},
		{"handshakes", status.Clients{Handshakes: 19}, nil, "has 0 clients.\nIt also has 19 unfinished handshakes"},
		{"too many", status.Clients{Busiest: busiest, Uncounted: 1}, nil, incomplete},
		{"too slow", status.Clients{Busiest: busiest, Incomplete: "time limit"}, nil, incomplete + "The search ended"},
		{"from the mirror", status.Clients{Busiest: busiest, Approximate: true}, nil, "what connection sync knows"},
		{"refused", status.Clients{}, errors.New("404 Not Found"), "can't be listed: 404 Not Found.\n"},
	} {
		list := func([]netip.AddrPort) (status.Clients, error) { return tt.found, tt.err }
		answer, err := Journal{Status: farmWithClients(), ListClients: list}.Explain(t.Context(), Question{About: "web1"})
		var got strings.Builder
		if err := errors.Join(err, answer.WriteText(&got)); err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		if !strings.Contains(got.String(), tt.want) {
			t.Errorf("%s: got\n%s\nwant\n%s", tt.name, &got, tt.want)
		}
		if got, want := answer.Clients != nil, tt.err == nil; got != want {
			t.Errorf("%s: the JSON has clients: %t, want %t", tt.name, got, want)
		}
	}
}

func TestShadowListsNoClients(t *testing.T) {
	s := explainer{status: farmWithClients()}
	s.status.Shadow = new(status.Shadow)
	s.listClients = func([]netip.AddrPort) (status.Clients, error) { return status.Clients{}, nil }
	if s.clientsOfServer([]place{{"web", "192.0.2.11:80"}}); s.clients != nil {
		t.Errorf("got %v, want no list", s.clients)
	}
}
