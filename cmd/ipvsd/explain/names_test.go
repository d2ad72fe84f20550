package explain

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

func TestRealName(t *testing.T) {
	s := &explainer{
		status: &status.Status{Virtuals: []status.Virtual{
			{Name: "web", Reals: []status.Real{{Address: "10.0.0.1:80", Name: "now"}, {Address: "10.0.0.2:80"}}},
		}},
		entries: []event.Event{
			{Virtual: "web", Real: "10.0.0.1:80", RealName: "earlier"},
			{Virtual: "web", Real: "10.0.0.2:80", RealName: "earlier"},
			{Virtual: "web", Real: "10.0.0.3:80", RealName: "first"},
			{Virtual: "mail", Real: "10.0.0.3:80", RealName: "last"},
		},
	}
	for real, want := range map[string]string{"10.0.0.1:80": "now", "10.0.0.2:80": "", "10.0.0.3:80": "last"} {
		if got := s.realName(place{"web", real}); got != want {
			t.Errorf("%s: got %q, want %q", real, got, want)
		}
	}
}

func TestClientsFailConcerns(t *testing.T) {
	reals := []status.Real{{Address: "fails", ClientsFail: true}, {Address: "serves"}}
	s := &explainer{status: &status.Status{Virtuals: []status.Virtual{{Name: "web", Reals: reals}}}}
	for real, want := range map[string]bool{"fails": true, "serves": false, "removed": false} {
		if got := s.concerns(status.Problem{Code: "clients_fail", Virtual: "web"}, place{"web", real}); got != want {
			t.Errorf("%s: got %t, want %t", real, got, want)
		}
	}
}
