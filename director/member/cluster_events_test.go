package member

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// lookAt is a cluster of lb1, this one, and lb2, that lb1 holds; change makes it
// another one.
func lookAt(change func(*Snapshot)) Snapshot {
	at := time.Unix(1e9, 0)
	l := Snapshot{
		Addresses: []status.Address{{Address: "192.0.2.10/32", Interface: "eth0", State: status.AddressAdded, Since: at}},
		Cluster: &cluster.Status{
			Name: "lb1",
			Members: []cluster.Member{
				{Name: "lb1", State: "alive", Self: true, Since: at},
				{Name: "lb2", State: "alive", Since: at},
				{Address: "192.0.2.5:7946", State: "absent"},
			},
			Groups: []cluster.GroupStatus{{Name: "default", State: "active", Holder: "lb1", Since: at}},
			Sync:   cluster.Sync{Enabled: true, Running: true, Interface: "eth0"},
		},
	}
	if change != nil {
		change(&l)
	}
	return l
}

func TestObserved(t *testing.T) {
	elsewhere := func(l *Snapshot) {
		l.Addresses[0] = status.Address{Address: "192.0.2.10/32", State: status.AddressElsewhere, Holder: "lb2"}
		l.Cluster.Groups[0].Holder, l.Cluster.Groups[0].Reason = "lb2", "handed over by lb1"
	}
	silent := func(l *Snapshot) { l.Cluster.Members[1].State = "silent" }
	note := func(text string) func(*Snapshot) {
		return func(l *Snapshot) { l.Cluster.Notes = []string{text} }
	}
	fault := func(text string) func(*Snapshot) {
		return func(l *Snapshot) { l.Addresses[0].State, l.Addresses[0].Error = status.AddressMissing, text }
	}
	for _, tt := range []struct {
		name        string
		before, now func(*Snapshot)
		want        []string
	}{
		{"nothing", nil, nil, nil},
		{"a director falls silent", nil, silent, []string{"member alive -> silent: director lb2 is silent: no adverts received from it."}},
		{"and is dead", silent, func(l *Snapshot) { l.Cluster.Members[1].State = "dead" }, []string{"member silent -> dead: director lb2 is dead: no messages and no response to probes."}},
		{"and is back", silent, nil, []string{"member silent -> alive: director lb2 is alive."}},
		{"one says goodbye", nil, func(l *Snapshot) { l.Cluster.Members[1].State = "left" }, []string{"member alive -> left: director lb2 left the cluster."}},
		{"a new one", func(l *Snapshot) { l.Cluster.Members = l.Cluster.Members[:1] }, nil, []string{"member  -> alive: director lb2 is alive."}},
		{"it differs", nil, func(l *Snapshot) { l.Cluster.Members[1].Skew = true }, []string{
			"member the same file -> another file: director lb2 has a different configuration: virtual services, real servers, checks or VIPs differ.",
		}},
		{"no more", func(l *Snapshot) { l.Cluster.Members[1].Skew = true }, nil, []string{"member another file -> the same file: director lb2 has the same configuration again."}},
		{"the address goes away", nil, elsewhere, []string{
			"address added -> elsewhere: the VIP 192.0.2.10/32 is on lb2.",
			"role lb1 -> lb2: lb2 is active for group default, instead of lb1.",
		}},
		{"and comes back", elsewhere, func(l *Snapshot) {
			l.Cluster.Groups[0].Last = &cluster.Failover{At: time.Unix(1e9, 0), From: "lb2", Reason: "no advert from lb2 for 540 ms", Suspected: .3, Decided: .541, AddressUp: .55, Announced: .553}
		}, []string{
			"address elsewhere -> added: the VIP 192.0.2.10/32 was added to eth0.",
			"failover lb2 -> : the VIPs of group default were added here, 553 ms after the last advert from lb2: no advert from lb2 for 540 ms.",
		}},
		{"no director holds it", nil, func(l *Snapshot) { l.Cluster.Groups[0].Holder = "" }, nil},
		{"it is removed by hand", nil, func(l *Snapshot) { l.Addresses[0].Repaired = 1 }, []string{
			"address added -> added: another program removed the VIP 192.0.2.10/32 from eth0; it was restored.",
		}},
		{"it can't be there", nil, fault("eth0 is down"), []string{"address added -> missing: the VIP 192.0.2.10/32 is missing: eth0 is down."}},
		{"for longer", fault("not renewed for 2s"), fault("not renewed for 3s"), nil},
		{"for another reason", fault("eth0 is down"), fault("52:54:00:00:00:01 has it"), []string{
			"address missing -> missing: the VIP 192.0.2.10/32 is missing: 52:54:00:00:00:01 has it.",
		}},
		{"it waits for its first try", func(l *Snapshot) { l.Addresses = nil }, fault(""), nil},
		{"it leaves the file", nil, func(l *Snapshot) { l.Addresses = nil }, []string{"address added -> unwanted: the VIP 192.0.2.10/32 is no longer in the configuration."}},
		{"it is the host's own", nil, func(l *Snapshot) { l.Addresses[0].State = status.AddressOwn }, []string{
			"address added -> own: the VIP 192.0.2.10/32 is on eth0 by the host's own configuration; ipvsd does not change it.",
		}},
		{"sync breaks", nil, func(l *Snapshot) { l.Cluster.Sync.Running, l.Cluster.Sync.Error = false, "eth0 is gone" }, []string{
			"sync running -> in trouble: connections are not synchronized: eth0 is gone.",
		}},
		{"sync is turned off", nil, func(l *Snapshot) { l.Cluster.Sync = cluster.Sync{} }, []string{"sync running -> off: connections are no longer synchronized, as configured."}},
		{"sync is back", func(l *Snapshot) { l.Cluster.Sync.Error = "eth0 is gone" }, nil, []string{"sync in trouble -> running: connection sync is running."}},
		{"a note", nil, note("this process did not run for 600 ms"), []string{"member  -> : cluster: this process did not run for 600 ms."}},
		{"a note whose age grows", note("this process did not run for 600 ms"), note("this process did not run for 711 ms"), nil},
		{"a problem", nil, func(l *Snapshot) { l.Cluster.Problems = []string{"the key of lb2 differs"} }, []string{"member  -> : cluster: the key of lb2 differs."}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			for _, e := range Changes(lookAt(tt.before), lookAt(tt.now)) {
				got = append(got, fmt.Sprintf("%s %s -> %s: %s", e.Kind, e.Before, e.After, e.Text))
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestObservedAtTheStart tells what there is, and not what never was.
func TestObservedAtTheStart(t *testing.T) {
	var got []string
	for _, e := range Changes(Snapshot{}, lookAt(nil)) {
		got = append(got, e.Text)
	}
	want := []string{"the VIP 192.0.2.10/32 was added to eth0.", "director lb2 is alive.", "connection sync is running."}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if list := Changes(Snapshot{}, Snapshot{}); list != nil {
		t.Errorf("of nothing: %v", list)
	}
}

func TestRoleEntry(t *testing.T) {
	e := roleEntry("lb2", cluster.RoleChange{
		Group: "default", From: cluster.Standby, To: cluster.Active, Time: time.Unix(1e9, 0), Reason: "no advert from lb1 for 540 ms",
	})
	if want := "lb2 is active for group default (was standby): no advert from lb1 for 540 ms."; e.Text != want || e.Kind != event.Role || !e.Time.Equal(time.Unix(1e9, 0)) {
		t.Errorf("got %+v, want %q", e, want)
	}
}

func TestFailoverAsked(t *testing.T) {
	for _, tt := range []struct {
		group, to string
		a         status.FailoverResult
		err       error
		want      string
	}{
		{"", "", status.FailoverResult{OK: true, Reason: "lb2 has it", Downtime: .012}, nil, "an operator's failover is done: lb2 has it; no director had the VIPs for 12 ms."},
		{"mail", "lb2", status.FailoverResult{Reason: "no other director can take over"}, nil, "an operator's failover of group mail to lb2 was refused: no other director can take over."},
		{"", "lb9", status.FailoverResult{}, errors.New("no such director"), "an operator's failover to lb9 failed: no such director."},
	} {
		if e := operatorFailover(tt.group, tt.to, tt.a, tt.err); e.Text != tt.want || !strings.Contains(tt.want, e.Cause) {
			t.Errorf("got %+v, want %q", e, tt.want)
		}
	}
}
