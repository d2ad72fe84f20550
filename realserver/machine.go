package realserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// machine answers the questions that a [State] has no fields for. It changes nothing.
type machine interface {
	routeGet(routeQuery) []netlink.Route  // the route that the kernel chooses, if any
	routeList(family int) []netlink.Route // the main table
	ruleList(family int) []netlink.Rule
	lacksRoot() bool
	checkHost() error // whether process 1 has this network namespace and this /etc
	hasLegacyARPTables() bool
	output(command string) (text string, ok bool)
	egress(link string) egress
}

// ask returns the machine that the state was read from.
func (s State) ask() machine {
	if s.machine == nil {
		return emptyMachine{}
	}
	return s.machine
}

// emptyMachine stands behind a State that another program has built. It has no routes, rules or programs.
type emptyMachine struct{}

func (emptyMachine) routeGet(routeQuery) []netlink.Route { return nil }
func (emptyMachine) routeList(int) []netlink.Route       { return nil }
func (emptyMachine) ruleList(int) []netlink.Rule         { return nil }
func (emptyMachine) lacksRoot() bool                     { return false }
func (emptyMachine) checkHost() error                    { return errOtherNamespace }
func (emptyMachine) hasLegacyARPTables() bool            { return false }
func (emptyMachine) output(string) (string, bool)        { return "", false }
func (emptyMachine) egress(string) egress                { return egress{} }

func (Linux) routeGet(q routeQuery) []netlink.Route {
	options := &netlink.RouteGetOptions{SrcAddr: q.from.AsSlice(), Mark: q.mark, FIBMatch: true}
	routes, _ := netlink.RouteGetWithOptions(q.to.AsSlice(), options) // the kernel reports the lack of a route as an error
	return routes
}

func (Linux) routeList(family int) []netlink.Route {
	routes, _ := host.Dump(func() ([]netlink.Route, error) { return netlink.RouteList(nil, family) }) // Read has succeeded with it
	return routes
}

func (Linux) ruleList(family int) []netlink.Rule {
	rules, _ := host.Dump(func() ([]netlink.Rule, error) { return netlink.RuleList(family) }) // a kernel may lack rules
	return rules
}

func (Linux) lacksRoot() bool { return os.Geteuid() != 0 }

func (Linux) checkHost() error {
	for _, c := range []struct {
		own, first string
		differs    error
	}{
		{"/proc/thread-self/ns/net", "/proc/1/ns/net", errOtherNamespace},
		{"/etc", "/proc/1/root/etc", errors.New("it runs in a chroot or container, with another /etc than process 1")},
	} {
		own, ownErr := os.Stat(c.own)
		first, firstErr := os.Stat(c.first)
		if err := errors.Join(ownErr, firstErr); err != nil {
			return fmt.Errorf("it may run in a container (%w); --persist keeps it anyway", err)
		}
		if !os.SameFile(own, first) {
			return c.differs
		}
	}
	return nil
}

func (Linux) hasLegacyARPTables() bool {
	tables, _ := os.ReadFile("/proc/thread-self/net/arp_tables_names")
	return len(tables) > 0
}

func (Linux) output(command string) (string, bool) {
	words := strings.Fields(command)
	program, err := exec.LookPath(words[0])
	if err != nil {
		program = "/sbin/" + words[0] // PATH often doesn't contain /sbin
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, words[1:]...).Output()
	return string(out), err == nil
}
