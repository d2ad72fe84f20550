package render

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/test/statustest"
)

// TestDoctorText is what a person reads: a cure in one piece, however narrow the
// terminal, and nothing that a terminal would obey.
func TestDoctorText(t *testing.T) {
	cure := "echo 'a line that is much longer than the terminal is wide, and has to be copied'"
	r := &renderer{opts: Options{Width: 40}}
	r.examination(DoctorReport{
		Machine: "a director by /a.toml, pid 7; Linux 6.1.0",
		Fixed:   []string{"net.ipv4.ip_forward: 0 -> 1"},
		Failed:  []string{"modprobe ip_vs: no"},
		Findings: []doctor.Finding{
			{Check: "forwarding", Severity: doctor.Error, Object: "net.ipv4.ip_forward", Reason: "is 0,\x1b[2J not 1: answers of real servers pass through the director", Fix: cure, Fixable: true},
			{Check: "tunnel-mtu", Severity: doctor.Note, Object: "eth1", Reason: "small", Fix: "one\ntwo"},
		},
		Lasting: []string{"b", "a", "b"},
		Skipped: []string{"clock: not permitted"},
	}, DoctorFlags{})
	want := `This is a director by /a.toml, pid 7;
Linux 6.1.0.
fixed    net.ipv4.ip_forward: 0 -> 1
failed   modprobe ip_vs: no

error    forwarding: net.ipv4.ip_forward
         is 0,?[2J not 1: answers of
         real servers pass through the
         director
fix      echo \
           ` + strings.TrimPrefix(cure, "echo ") + `

note     tunnel-mtu: eth1
         small
fix      one
fix      two

skipped  clock: not permitted

1 error, 1 note; ` + "`ipvsd doctor --fix`\nfixes 1 of them" + `
What was fixed lasts until the next boot. To keep it:
  a
  b
`
	if got := r.out.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestDoctorFits(t *testing.T) {
	long := strings.Repeat("192.168.0.105:80, ", 8)
	r := &renderer{opts: Options{Width: 80}}
	r.examination(DoctorReport{Machine: long, Lasting: []string{"echo " + long}, Findings: []doctor.Finding{
		{Check: "clients", Severity: doctor.Error, Object: long, Reason: long, Fix: long + "\niptables " + long + "\n# " + long},
	}}, DoctorFlags{})
	statustest.Fits80(t, "doctor", r.out.String())
}
