package scenario

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Diagnosis is what `ipvsd doctor --json` says.
type Diagnosis struct {
	t        *testing.T
	Code     int
	Machine  string
	Findings []struct {
		Check, Severity, Object, Reason, Cure string
		Fixable                               bool
	}
	Fixed, Failed, Lasting, Unseen []string
	Clocks                         map[string]float64
}

func Examine(t *testing.T, h *lab.Host, args ...string) Diagnosis {
	t.Helper()
	out, code := farm.TryOn(t, h, append([]string{"doctor", "--json"}, args...)...)
	d := Diagnosis{t: t, Code: code}
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		t.Fatalf("doctor --json: %v\n%s", err, out)
	}
	unexpected := func(part string) bool { return !strings.Contains(part, "VIPs that another program manages") } // never probed
	if slices.ContainsFunc(d.Unseen, unexpected) || len(d.Failed) > 0 {
		t.Errorf("doctor: not seen %q, failed %q", d.Unseen, d.Failed)
	}
	return d
}

// Has wants exactly these findings, notes left out, as "check object", and the
// exit status that fits.
func (d Diagnosis) Has(when string, want ...string) {
	d.t.Helper()
	var got []string
	for _, f := range d.Findings {
		if f.Severity != "note" {
			got = append(got, f.Check+" "+f.Object)
		}
	}
	code := 0
	if len(want) > 0 {
		code = 2
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) || d.Code != code {
		d.t.Errorf("%s: exit %d, found\n  %s\nwant exit %d and\n  %s", when, d.Code, strings.Join(got, "\n  "), code, strings.Join(want, "\n  "))
	}
}

// Finding is the only one of a check.
func (d Diagnosis) Finding(check string) (reason, cure string) {
	d.t.Helper()
	for _, f := range d.Findings {
		if f.Check == check {
			return f.Reason, f.Cure
		}
	}
	d.t.Errorf("no finding of %s", check)
	return "", ""
}

// ExamineDirector runs the doctor with a director's configuration file and control socket.
func ExamineDirector(d *farm.Director, flags ...string) Diagnosis {
	d.T.Helper()
	return Examine(d.T, d.Host, append([]string{"-c", d.Config(), "--socket", d.Socket()}, flags...)...)
}

func (d Diagnosis) Reports(check string) bool {
	for _, f := range d.Findings {
		if f.Check == check {
			return true
		}
	}
	return false
}

// Follow runs the cure of a finding as it is printed.
func (d Diagnosis) Follow(check string, h *lab.Host) {
	d.t.Helper()
	_, cure := d.Finding(check)
	for line := range strings.Lines(cure) {
		h.Run("sh", "-c", line)
	}
}
