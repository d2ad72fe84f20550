package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/status"
)

// partSource describes the selected part in the version of its answer.
type partSource struct{ *fakeSource }

func (partSource) StatusOf(_ context.Context, part status.Part) status.Status {
	return status.Status{Version: fmt.Sprintf("%+v", part)}
}

func TestStatusOf(t *testing.T) {
	_, socket := startServer(t, partSource{&fakeSource{status: status.Status{Version: "the whole status"}}})
	var many []string
	for i := range 5000 {
		many = append(many, fmt.Sprint("web", i))
	}
	for _, tt := range []struct {
		part status.Part
		want string
	}{
		{status.Part{}, "{Reals:[] Virtuals:[] Director:false}"},
		{status.Part{Director: true}, "{Reals:[] Virtuals:[] Director:true}"},
		{
			status.Part{Reals: []string{"web1", "[fd00::1]:80", "web1"}, Virtuals: []string{"fwmark 1/ipv4"}},
			"{Reals:[[fd00::1]:80 web1] Virtuals:[fwmark 1/ipv4] Director:false}",
		},
		{status.Part{Reals: many}, "the whole status"},
	} {
		st, err := NewClient(socket).StatusOf(t.Context(), tt.part)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tt.want, st.Version); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}
