package main

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/reload"
)

func TestApplyPrintsEachDirector(t *testing.T) {
	var out strings.Builder
	e := &env{stdout: &out, stderr: &out}
	err := e.printReload(reload.Result{
		Changes: []string{"web added"}, Warnings: []string{"warning: on all"}, Kept: "f.replaced.1",
		Others: []reload.Report{
			{Name: "lb2", Changes: []string{"web added"}},
			{Name: "lb3", Changes: []string{"shop removed"}, Warnings: []string{"warning: on all", "warning: clients"}, Kept: "f.replaced.7"},
			{Name: "lb4"},
			{Name: "lb5", Unknown: true},
		},
	}, false)
	if err != nil {
		t.Fatal(err)
	}
	const want = `warning: on all
web added
the replaced file is kept as f.replaced.1
lb2: the same changes as on this director
lb3: warning: clients
lb3: shop removed
lb3: the replaced file is kept as f.replaced.7
lb4: no setting has changed
lb5: it didn't report its changes
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
