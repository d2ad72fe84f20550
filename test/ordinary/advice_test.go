package ordinary

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// finding is one of the doctor, or of "ipvsd realserver status".
type finding struct{ Check, Severity, Object, Reason, What, Cure string }

// shellCommand matches the lines of a cure that can be pasted. The others are sentences.
var shellCommand = regexp.MustCompile(`^(ipvsd|ip|ip6?tables\S*|arptables\S*|nft|sysctl|systemctl|modprobe|rmmod|rm|echo|chmod|ethtool) `)

// followAdvice asks status, doctor and "realserver status", wants no fault, and does what they print, also in notes.
func followAdvice(f *testFarm) {
	f.expectCleanStatus()
	for _, d := range f.directors {
		f.followDoctor(d)
	}
	if !f.snat { // its real servers need nothing
		f.followServers()
	}
}

func (f *testFarm) followDoctor(d *director, flags ...string) {
	var report struct{ Findings []finding }
	argv := append(d.Argv("doctor", "--json"), flags...)
	f.ask(d.Host, &report, argv...)
	for _, x := range report.Findings {
		isTrue := x.Check == "clock" || x.Check == f.doctorFinds // nothing sets the lab's clock
		if x.Severity != "note" && !isTrue {
			f.t.Errorf("the doctor on %s: %s %s: %s: %s", d, x.Severity, x.Check, x.Object, x.Reason)
		}
	}
	f.paste(d.Host, report.Findings)
	f.ask(d.Host, &report, append(argv, "--fix")...)
}

// followServers asks the real servers, and then lets the network find the VIP again.
func (f *testFarm) followServers() {
	argv := []string{farm.Binary(), "realserver", "status", "--json", "--vip", f.vip}
	if f.forward == "nat" {
		argv = append(argv, "--method", "nat", "--gateway", f.natGateway())
	}
	for _, s := range f.servers[:2] {
		var report struct{ Missing, Notes []finding }
		if exit := f.ask(s.Host, &report, argv...); exit != 0 {
			f.t.Errorf("realserver status on %s: exit status %d: %v", s.Name, exit, report.Missing)
		}
		routes := s.Run("ip", "route", "show", "default")
		f.paste(s.Host, slices.Concat(report.Missing, report.Notes))
		if now := s.Run("ip", "route", "show", "default"); now != routes {
			f.t.Errorf("the default route of %s has changed from %q to %q", s.Name, routes, now)
		}
	}
	sh(f.router, "ip neigh flush all")
	time.Sleep(noticeTime)
}

// ask decodes the output of a command, and returns its exit status.
func (f *testFarm) ask(h *lab.Host, report any, argv ...string) int {
	f.t.Helper()
	out, err := h.Try(argv...)
	if err := json.Unmarshal([]byte(out), report); err != nil {
		f.t.Fatalf("%s: %q: %v\n%s", h.Name, argv, err, out)
	}
	return farm.ExitStatus(f.t, err)
}

// paste runs the commands of the cures. A command may fail, because the lab has no systemd.
func (f *testFarm) paste(h *lab.Host, findings []finding) {
	script := ""
	for _, x := range findings {
		for line := range strings.SplitSeq(x.Cure, "\n") {
			if shellCommand.MatchString(line) {
				script += line + "\n"
			}
		}
	}
	if script == "" {
		return
	}
	const programs = `ipvsd() { %q "$@"; }
		systemctl() { case "$*" in "disable --now ldirectord" | "stop ldirectord") ldirectord ldirectord.cf stop ;; esac; }
		`
	out, _ := h.Try("sh", "-c", fmt.Sprintf(programs, farm.Binary())+script)
	f.t.Logf("on %s:\n%s%s", h.Name, script, out)
}
