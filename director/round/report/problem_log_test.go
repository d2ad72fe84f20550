package report

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// logOf returns the log for a timeline, which has a character for each update: the first letter of the problems' severity,
// or "." while they are absent. Ten minutes without a problem follow.
func logOf(timeline string, problems ...status.Problem) string {
	var out strings.Builder
	log := NewProblemLog(slog.New(slog.NewTextHandler(&out, nil)))
	severities := map[rune]string{'c': status.Critical, 'w': status.Warning, 'i': status.Info}
	for i, c := range timeline + strings.Repeat(".", 300) {
		var current []status.Problem
		for _, p := range problems {
			p.Text = fmt.Sprint("text ", i)
			if p.Severity = severities[c]; c != '.' {
				current = append(current, p)
			}
		}
		log.Update(current, time.Unix(0, 0).Add(time.Duration(i)*ProblemInterval))
	}
	return out.String()
}

func TestProblemLog(t *testing.T) {
	const began, ended, brief = "WARN problem began", "INFO problem ended", "INFO brief problem ended"
	flaps := []string{began, ended, began, ended, "WARN problem is flapping", ended}
	for _, test := range []struct {
		name, code, kind, timeline string
		want                       []string
	}{
		{"warning", "director_lost", "dead", "wwwwww", []string{began, ended}},
		{"critical", "no_holder", "", "ccc", []string{"ERROR problem began", ended}},
		{"info", "certificate_expires", "", "i", []string{"INFO problem began", ended}},
		{"new code", "later", "", "www", []string{began, ended}},
		{"orderly stop", "director_stopped", "", "wwww", []string{"INFO problem began", ended}},
		{"election", "no_holder", "", "cc", []string{brief}},
		{"slow first check", "real_unknown", "", "wwwwwwww", []string{brief}},
		{"late boot", "director_lost", "absent", "wwwwwwww", []string{brief}},
		{"no boot", "director_lost", "absent", strings.Repeat("w", 11), []string{began, ended}},
		{"standby becomes active", "not_cut", "", "wwwcwc", []string{began, "ERROR problem got worse", ended}},
		{"slow flapping", "director_lost", "dead", strings.Repeat("wwwww.....", 100), flaps},
		{"fast flapping", "director_lost", "dead", strings.Repeat("w.", 500), flaps},
		{"rare", "director_lost", "dead", strings.Repeat("www"+strings.Repeat(".", 150), 3), slices.Repeat([]string{began, ended}, 3)},
		{"logged at its source", "real_down", "", "wwww", nil},
		{"only the begin at its source", "file_refused", "", "w", []string{ended}},
		{"only the end at its source", "files_differ", "", "www", []string{began}},
		{"kind logged at its source", "cluster", "key", "www", nil},
		{"other kind", "cluster", "restart", "www", []string{began, ended}},
	} {
		log := logOf(test.timeline, status.Problem{Code: test.code, Kind: test.kind})
		var got []string
		for _, m := range regexp.MustCompile(`level=(\w+) msg="(.*?)"`).FindAllStringSubmatch(log, -1) {
			got = append(got, m[1]+" "+m[2])
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestManyProblemsShareALine(t *testing.T) {
	var problems []status.Problem
	for i := range 1000 {
		problems = append(problems, status.Problem{Code: "check_overdue", Real: fmt.Sprint(i)})
	}
	log := logOf("wwww", problems...)
	for _, part := range []string{"\n", "count=1000"} {
		if got := strings.Count(log, part); got != 2 {
			t.Errorf("the log has %q %d times, want 2", part, got)
		}
	}
}
