package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/gossip"
)

func TestPrintRotation(t *testing.T) {
	var out bytes.Buffer
	a := gossip.Rotation{Key: "0a0b0c0d", Done: true, Steps: []gossip.RotationStep{
		{Step: "ready", Director: "loadb2", OK: true},
		{Step: "install", Director: "loadb2", Text: "doesn't answer"},
	}}
	if err := printRotation(&out, &a); err != nil {
		t.Fatal(err)
	}
	want := `ready    loadb2           done
install  loadb2           doesn't answer
all directors use the new key, fingerprint 0a0b0c0d, and no other key
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
	}
	a.Done, a.StoppedAt = false, "Nothing was changed: loadb2 is dead."
	if err := printRotation(&out, &a); err == nil || err.Error() != "cluster rotate: "+a.StoppedAt {
		t.Error(err)
	}
	b, err := json.Marshal(a)
	if err != nil || !strings.Contains(string(b), `"stands":"Nothing`) {
		t.Errorf("%s, %v", b, err)
	}
}
