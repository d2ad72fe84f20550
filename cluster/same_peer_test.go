package cluster

import (
	"reflect"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// A change in a field that samePeer omits would never be published.
func TestSamePeerComparesEachField(t *testing.T) {
	full := core.PeerStatus{
		Name: "lb2", Alive: true, Left: true, Skew: true, Groups: []core.GroupState{{}}, Digest: 1, MACs: []core.MAC{{}},
		Deaf: true, Profile: "fast",
	}
	if !samePeer(full, full) {
		t.Error("a status differs from itself")
	}
	for field := range reflect.TypeOf(full).Fields() {
		other := full
		reflect.ValueOf(&other).Elem().FieldByIndex(field.Index).SetZero()
		if samePeer(full, other) {
			t.Errorf("samePeer or this test omits the field %s", field.Name)
		}
	}
}
