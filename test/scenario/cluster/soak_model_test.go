package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// soakModel is what the manual promises after the steps of the operators: see drain.md, discovery.md and apply.md.
// No fault changes it. A trial changes only the service "listed", whose servers never fail, so no fault may end one.
type soakModel struct {
	holds    map[string][]string // the users who hold each address, sorted
	names    map[string]int      // the label ipvsd_id of each discovered address
	unlisted map[string]bool
	weight   int    // of inFile
	previous int    // the weight that a rollback restores; 0: there is no trial
	nextWeb  string // the web server that operators may hold, if they hold no other one
}

// heldWeb returns the address of the web server that is held, or "".
func (m *soakModel) heldWeb() string {
	for _, addr := range soakReals {
		if len(m.holds[addr]) > 0 {
			return addr
		}
	}
	return ""
}

// listedWeight returns the weight of a server of the service "listed".
func (m *soakModel) listedWeight(addr string) int {
	switch {
	case len(m.holds[addr]) > 0 || m.unlisted[addr]:
		return 0
	case addr == inFile:
		return m.weight
	}
	return 1
}

// compare waits until all directors agree with the model, except for one that is away.
func (s *soak) compare(away *farm.Director) {
	s.T.Helper()
	for end := time.Now().Add(scenario.SettleLimit); ; time.Sleep(300 * time.Millisecond) {
		var lines []string
		for _, l := range s.Directors {
			if l != away {
				lines = append(lines, s.differences(l)...)
			}
		}
		if len(lines) == 0 {
			s.compareClients(away == nil)
			return
		}
		if time.Now().After(end) {
			s.T.Fatalf("the directors differ from the manual:\n%s", strings.Join(lines, "\n"))
		}
	}
}

// compareClients demands that a web server gets no request from the moment when all directors know of its hold.
func (s *soak) compareClients(allKnow bool) {
	for i, addr := range soakReals {
		switch since, isOut := s.outSince[addr]; {
		case len(s.model.holds[addr]) == 0:
			delete(s.outSince, addr)
		case isOut && s.load.Since(since, s.webs[i].Name) > 0:
			s.T.Errorf("%s is held, but has served clients", addr)
		case !isOut && allKnow:
			s.outSince[addr] = time.Now()
		}
	}
}

// differences compares the status and the kernel of a director with the model.
func (s *soak) differences(l *farm.Director) (lines []string) {
	m, status, kernel := &s.model, l.Status(), farm.ReadTable(s.T, l.Host)
	want := func(what string, got, model any) {
		if fmt.Sprint(got) != fmt.Sprint(model) {
			lines = append(lines, fmt.Sprintf("%s: %s: %v, want %v", l.Name, what, got, model))
		}
	}
	holders := func(virtual, real string) (users []string) {
		for _, h := range farm.FindReal(status, virtual, real).Holds {
			users = append(users, h.By)
		}
		return slices.Sorted(slices.Values(users))
	}
	want("on trial", status.Config.Trial != nil, m.previous > 0)
	want("error of the file", status.Config.Error, "")
	for _, addr := range soakReals {
		want("holders of "+addr, holders("web", addr+":80"), m.holds[addr])
	}
	if addr := m.heldWeb(); addr != "" {
		want("weight of "+addr, weightIn(kernel, addr, 80), 0)
	}
	for _, addr := range listedReals {
		want("weight of "+addr, weightIn(kernel, addr, 7), m.listedWeight(addr))
		if !m.unlisted[addr] {
			want("holders of "+addr, holders("listed", addr+":7"), m.holds[addr])
			continue
		}
		isNote := func(note string) bool {
			return strings.Contains(note, addr) && strings.Contains(note, "is not listed, but held")
		}
		want("a note on the holds of "+addr, slices.ContainsFunc(status.Config.Notes, isNote), len(m.holds[addr]) > 0)
	}
	for _, addr := range volatileReals {
		if !m.unlisted[addr] { // a held server has weight 0 even before the director has read the list
			source := farm.FindReal(status, "listed", addr+":7").Source
			want(addr+" is discovered", strings.Contains(source, s.list), true)
		}
	}
	return lines
}

// weightIn returns the weight of a real server in a kernel's table, or 0 if it is missing.
func weightIn(table, addr string, port int) (weight int) {
	if _, rest, ok := strings.Cut(table, fmt.Sprintf("-t %s:%d -r %s:%[2]d -g -w ", farm.VIP4, port, addr)); ok {
		_, _ = fmt.Sscan(rest, &weight) // a number follows
	}
	return weight
}
