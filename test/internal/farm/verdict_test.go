package farm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestVerdicts(t *testing.T) {
	const held, none = "<nil>", "doesn't apply"
	const warning = "time=2027-01-01T12:00:12.000Z level=WARN msg=x\n"
	began := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	down := []status.Problem{{Code: "not_serving", Severity: status.Critical, Virtual: "web"}}
	for _, test := range []struct {
		name         string
		problems     []status.Problem
		log          string
		outage, rest string
	}{
		{"silence", nil, "", "no status is critical", held},
		{"both", down, warning, held, "a status is critical"},
		{"json", down, `{"time":"2027-01-01T12:00:12Z","level":"ERROR"}`, held, "a status is critical"},
		{"only the log", nil, warning, "no status is critical", "a log has a warning"},
		{"only INFO", down, strings.Replace(warning, "WARN", "INFO", 1), "no warning", "a status is critical"},
		{"old warning", down, strings.Replace(warning, "T12", "T11", 1), "no warning", "a status is critical"},
		{"low severity", []status.Problem{{Severity: status.Warning}}, warning, "no status is critical", none},
		{"other service", []status.Problem{{Code: "not_cut", Severity: status.Critical, Virtual: "db"}}, warning, "no status is critical", none},
	} {
		reports := []report{{Status: status.Status{Problems: test.problems}, log: test.log}}
		if got := fmt.Sprint(judgeOutage(reports, "web", began)); !strings.Contains(got, test.outage) {
			t.Errorf("%s, in an outage: got %q, want %q", test.name, got, test.outage)
		}
		if got := fmt.Sprint(judgeRest(reports, began)); !strings.Contains(got, test.rest) {
			t.Errorf("%s, at rest: got %q, want %q", test.name, got, test.rest)
		}
	}
}
