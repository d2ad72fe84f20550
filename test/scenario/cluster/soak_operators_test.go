package cluster

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// How many steps the operators take in a round, before and during its faults.
const (
	calmSteps     = 5
	troubledSteps = 3
)

// The service "listed" has one real server in the file, and discovers the others. The volatile ones come and go.
// They are only half of the list, because a list that loses more at once counts as broken.
const inFile = "192.168.0.121"

var (
	volatileReals = []string{"192.168.0.122", "192.168.0.123"}
	listedReals   = append([]string{inFile, "192.168.0.124", "192.168.0.125"}, volatileReals...)
	soakUsers     = []string{"anna", "ben", "deploy"}
)

func (s *soak) listedService() string {
	return fmt.Sprintf(`
[[virtual]]
name = "listed"
address = "192.168.0.105:7"
check = { type = "connect", interval = "2s", timeout = "2s" }
discover = { file = %q }
real = [{ address = %q, weight = %d }]
`, s.list, inFile, s.model.weight)
}

// startListed gives a host all real servers of the service "listed".
func (s *soak) startListed(h *lab.Host) {
	for _, addr := range listedReals {
		h.AddAddr("eth0", addr+"/24")
	}
	h.Echo("tcp", ":7", h.Name)
	s.model = soakModel{holds: map[string][]string{}, names: map[string]int{}, unlisted: map[string]bool{}, weight: 1}
	s.outSince = map[string]time.Time{}
	s.list = filepath.Join(s.T.TempDir(), "list.json")
	s.writeList()
}

func (s *soak) writeList() {
	var groups []string
	for _, addr := range listedReals {
		if addr != inFile && !s.model.unlisted[addr] {
			id := fmt.Sprintf("node%d-%d", slices.Index(listedReals, addr), s.model.names[addr])
			groups = append(groups, fmt.Sprintf(`{"targets": ["%s:7"], "labels": {"ipvsd_id": %q}}`, addr, id))
		}
	}
	farm.WriteFile(s.T, s.list+".new", "["+strings.Join(groups, ",")+"]", 0o644)
	if err := os.Rename(s.list+".new", s.list); err != nil {
		s.T.Fatal(err)
	}
}

// operateCalmly takes random steps while all is well. After each one, it compares the directors with the model.
func (s *soak) operateCalmly(r *rand.Rand) {
	s.model.nextWeb = pick(r, soakReals...)
	for done := 0; done < calmSteps; {
		if s.step(r, s.Directors[r.IntN(len(s.Directors))], true) {
			s.compare(nil)
			done++
		}
	}
}

// operateInTrouble does the same on one director during faults. Another one may be away.
func (s *soak) operateInTrouble(r *rand.Rand, l, away *farm.Director) {
	for done := 0; done < troubledSteps; {
		if s.step(r, l, false) {
			s.compare(away)
			done++
		}
	}
}

// step draws a step, and takes it if it is possible now.
func (s *soak) step(r *rand.Rand, l *farm.Director, calm bool) (taken bool) {
	m := &s.model
	addr := pick(r, volatileReals[0], volatileReals[0], volatileReals[1], cmp.Or(m.heldWeb(), m.nextWeb))
	user, holders, volatile := pick(r, soakUsers...), m.holds[addr], slices.Contains(volatileReals, addr)
	switch kind := pick(r, "hold", "hold", "hold", "enable", "enable", "colleague", "all", "list", "list", "trial"); {
	case kind == "hold" && !m.unlisted[addr] && !slices.Contains(holders, user):
		command := "drain"
		if volatile { // it has no clients to cut
			command = pick(r, "drain", "disable")
		}
		s.hold(l, command, addr, user)
	case kind == "enable" && slices.Contains(holders, user):
		s.run(l, 0, "enable", addr, "--by", user)
		m.holds[addr] = slices.DeleteFunc(holders, func(u string) bool { return u == user })
	case kind == "colleague" && len(holders) == 1:
		s.run(l, 0, "enable", addr, "--by", "colleague")
		m.holds[addr] = nil
	case kind == "colleague" && len(holders) > 1:
		s.run(l, 1, "enable", addr, "--by", "colleague")
	case kind == "all" && len(holders) > 1:
		s.enableAll(l, addr)
	case kind == "list" && volatile:
		s.changeList(r, addr)
	case kind == "trial" && m.previous > 0:
		s.endTrial(l, pick(r, "confirm", "rollback"))
	case m.previous == 0 && calm: // in place of any step that is impossible, so that most faults meet a trial
		s.beginTrial(l)
	default:
		return false
	}
	return true
}

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

func (s *soak) run(l *farm.Director, exit int, args ...string) {
	s.note("on %s: ipvsd %s", l.Name, strings.Join(args, " "))
	l.WantExit(exit, args...)
}

func (s *soak) hold(l *farm.Director, command, addr, user string) {
	args := []string{command, addr, "--by", user}
	if command == "drain" {
		args = append(args, "--keep", "0") // the other real servers may be down
	}
	s.run(l, 0, args...)
	s.model.holds[addr] = slices.Sorted(slices.Values(append(s.model.holds[addr], user)))
}

func (s *soak) enableAll(l *farm.Director, addr string) {
	s.run(l, 0, "enable", addr, "--all")
	s.model.holds[addr] = nil
}

// changeList takes a server from the list, or lists its address again.
func (s *soak) changeList(r *rand.Rand, addr string) {
	m := &s.model
	m.unlisted[addr] = !m.unlisted[addr]
	switch {
	case m.unlisted[addr]:
		s.note("%s leaves the list", addr)
	case r.IntN(3) > 0:
		s.note("%s returns to the list", addr)
	default:
		s.note("%s returns to the list with another name", addr)
		m.names[addr]++
		m.holds[addr] = nil
	}
	s.writeList()
}

func (s *soak) beginTrial(l *farm.Director) {
	m := &s.model
	m.previous, m.weight = m.weight, m.weight%3+1
	l.Write(s.file(l))
	s.run(l, 0, "apply", "--all", "--confirm", "24h")
}

// endTrial runs confirm or rollback. A director that is away must follow later.
func (s *soak) endTrial(l *farm.Director, command string) {
	s.run(l, 0, command)
	if command == "rollback" {
		s.model.weight = s.model.previous
	}
	s.model.previous = 0
}
