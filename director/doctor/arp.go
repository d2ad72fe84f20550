package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/clients/watch"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/table"
)

func (m MAC) String() string { return net.HardwareAddr(m[:]).String() }

const arpCheck = "arp-answer"

// placesToProbe returns VIPs with their interfaces. Of another program's VIPs, it returns those that this machine has.
func (f *Facts) placesToProbe() map[netip.Addr]string {
	if !f.config().Director.LeaveAddresses {
		return f.places
	}
	places := map[netip.Addr]string{}
	marked, _ := member.MarkedAddresses(f.Config) // Gather has reported that it can't read the interfaces
	maps.Copy(places, marked)
	maps.Copy(places, f.places)
	maps.DeleteFunc(places, func(addr netip.Addr, _ string) bool { return !f.holds(addr) })
	return places
}

// arpAnswers reports wrong answers to the ARP requests (or neighbor solicitations)
// for each virtual address. If this machine holds the address, no other machine may
// answer. Otherwise exactly one machine may answer: a director.
func arpAnswers(f *Facts) (out []Finding) {
	isDirector := func(who string) bool {
		return slices.ContainsFunc(f.directors(), func(d netip.Addr) bool { return d.String() == who })
	}
	for _, a := range f.Answers {
		if f.mayBeActiveDirector(a) {
			continue
		}
		add := func(reason, fix string) {
			out = append(out, Finding{Object: a.Addr.String() + " on " + a.Interface, Reason: reason, Fix: fix})
		}
		asked := "ARP"
		if a.Addr.Is6() {
			asked = "neighbor solicitations"
		}
		var directors, strangers []string // MAC addresses, with the names of the directors
		var named []string                // addresses of those directors
		isNamed := func(who string) bool { return slices.Contains(named, who) }
		for _, m := range a.MACs {
			who := strings.Join(f.Who[m], ", ")
			switch {
			case who == "":
				strangers = append(strangers, m.String())
			case slices.ContainsFunc(f.Who[m], isNamed): // another interface of the same director
			case slices.ContainsFunc(f.Who[m], isDirector):
				named = append(named, f.Who[m]...)
				directors = append(directors, fmt.Sprintf("%s (%s)", m, who))
			default:
				add(fmt.Sprintf("real server %s answers %s for this VIP from %s, so clients can bypass the director", who, asked, m),
					"on "+who+": "+f.setupCommand(a.Addr, f.Who[m]))
			}
		}
		switch all := slices.Concat(directors, strangers); {
		case len(all) == 0, len(all) == 1 && !f.holds(a.Addr) && f.Config.Cluster != nil:
			// the director that holds the address answers, as it should
		case f.holds(a.Addr) && len(directors) > 0:
			add("this machine has the VIP, but another director also answers "+asked+" for it (split brain): "+directors[0],
				"run `ipvsd status` on both; the usual cause is a network partition; "+
					"if ipvsd doesn't run there, it is likely keepalived, heartbeat or Pacemaker, left from a migration")
		case !f.holds(a.Addr) && len(all) == 1:
			add("another machine answers "+asked+" for this VIP: "+all[0], onlyHolderAdvice)
		case f.holds(a.Addr):
			add("another machine answers "+asked+" for this VIP: "+all[0],
				"find that machine (the switch's MAC table has its port) and remove the VIP there; "+
					"if it is a real server, run there: "+f.setupCommand(a.Addr, nil))
		default:
			add("several machines answer "+asked+" for this VIP: "+strings.Join(all, ", "),
				"`ipvsd status` on the directors shows which one is active; remove the VIP from the other machines")
		}
	}
	return out
}

// onlyHolderAdvice is for the only machine that has a VIP, and therefore all of its clients.
const onlyHolderAdvice = `that machine may be serving the clients; see "Another machine has the VIP" in docs/doctor.md`

// mayBeActiveDirector reports whether an answer is normal for a farm that runs without ipvsd on this machine.
// A real server counts only if a program such as heartbeat runs here, because the directors of a pair may also serve.
func (f *Facts) mayBeActiveDirector(a ARPReply) bool {
	if f.directs() || f.holds(a.Addr) || len(a.MACs) != 1 || f.refusing[a.Addr] {
		return false
	}
	return len(f.Who[a.MACs[0]]) == 0 || f.leftToOthers()
}

// tryOtherHolders connects to the VIPs that another machine has before a single director starts. The director that ipvsd
// will replace serves there. A machine whose own address was chosen by mistake usually refuses. Silence proves nothing.
func (f *Facts) tryOtherHolders(ctx context.Context) {
	if f.config().Cluster != nil || f.leftToOthers() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	f.refusing = map[netip.Addr]bool{}
	for _, a := range f.Answers {
		if !f.mayBeActiveDirector(a) || f.onLoopback(a.Addr) { // with the VIP on lo, this machine would answer
			continue
		}
		for _, port := range f.tcpPortsAt(a.Addr) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", port.String())
			if err == nil {
				_ = conn.Close()
			}
			if f.refusing[a.Addr] = errors.Is(err, unix.ECONNREFUSED); !f.refusing[a.Addr] {
				break
			}
		}
	}
}

// tcpPortsAt returns the single TCP ports that virtual services have at a VIP.
func (f *Facts) tcpPortsAt(vip netip.Addr) (ports []netip.AddrPort) {
	for _, v := range f.Config.Virtuals {
		ports = append(ports, v.SinglePorts(table.TCP)...)
	}
	return slices.DeleteFunc(ports, func(p netip.AddrPort) bool { return p.Addr() != vip || p.Port() == 0 })
}

func otherHolders(f *Facts) (out []Finding) {
	for _, a := range f.Answers {
		if f.mayBeActiveDirector(a) {
			out = append(out, Finding{
				Object: a.Addr.String() + " on " + a.Interface,
				Reason: "another machine has this VIP: " + a.MACs[0].String() + "; that is no fault if it is the active director",
				Fix:    onlyHolderAdvice,
			})
		}
	}
	return out
}

// setupCommand returns what makes the real server with these addresses stop answering for a virtual address.
func (f *Facts) setupCommand(vip netip.Addr, server []string) string {
	setup := "ipvsd realserver setup --vip " + vip.String() + f.methodFlag(vip, server)
	if vip.Is4() || !f.holds(vip) { // the server may be the only machine that has it
		return setup
	}
	// With IPv6, Linux answers only on the interface that has the address, and setup refuses to remove it there.
	return fmt.Sprintf("ip -6 address flush to %s/128 && %s", vip, setup)
}

// methodFlag returns the --method option of a real server for the virtual address; it is empty for dr.
func (f *Facts) methodFlag(vip netip.Addr, server []string) string {
	for _, v := range f.Config.Virtuals {
		for _, r := range v.Reals {
			if slices.Contains(v.VIPs(), vip) && r.Forward != table.DR && slices.Contains(server, r.Addr.Addr().String()) {
				return watch.MethodFlag(r.Real)
			}
		}
	}
	return ""
}
