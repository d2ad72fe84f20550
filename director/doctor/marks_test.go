package doctor

import (
	"net"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/member/ability"
	"github.com/ipvsd/ipvsd/director/table"
)

var mark1 = table.ByMark(table.IPv4, 1)

// withMark gives the first virtual service a hand-written mark.
func (f *Facts) withMark(m firewall.Marking, scheduler string) {
	f.Config.Virtuals[0].Service = table.Service{ServiceKey: mark1, Scheduler: scheduler}
	f.marks = markFacts{
		markings: map[table.ServiceKey]firewall.Marking{mark1: m}, tables: map[int]bool{}, local: map[localTable]bool{},
	}
}

func (f *Facts) withActiveHook() {
	f.withCluster()
	f.Config.Cluster.Hooks.Active = "/bin/true"
}

func TestMissingMarkRules(t *testing.T) {
	lacks := []cluster.WouldServe{{MissingMarks: []cluster.MissingMark{{Virtual: "web", Director: "lb1"}}}}
	for name, tt := range map[string]struct {
		member  cluster.Member
		missing bool
		want    int
	}{
		"this director":    {cluster.Member{Self: true, WouldServe: lacks}, true, 1},
		"just repaired":    {cluster.Member{Self: true, WouldServe: lacks}, false, 0},
		"another director": {cluster.Member{WouldServe: lacks}, true, 0},
	} {
		f := healthy()
		f.withMark(firewall.Marking{Missing: tt.missing}, "wlc")
		f.marks.elsewhere = marksElsewhere(&cluster.Status{Members: []cluster.Member{tt.member}})
		if got := missingMarkRules(f); len(got) != tt.want {
			t.Errorf("%s: got %v, want %d findings", name, got, tt.want)
		}
	}
}

func TestWhatDirectorsTellAboutMarks(t *testing.T) {
	for _, tt := range []struct {
		marking firewall.Marking
		hook    bool
		want    core.MarkRule
	}{
		{firewall.Marking{Named: true}, true, core.HasMarkRule},
		{firewall.Marking{Missing: true}, false, core.NoMarkRule},
		{firewall.Marking{Missing: true}, true, ""},
		{firewall.Marking{}, false, ""},
	} {
		f, found := healthy(), ability.Obstacles{}
		f.withMark(tt.marking, "wlc")
		if f.withCluster(); tt.hook {
			f.withActiveHook()
		}
		f.noteMarkRules(found)
		if got := found[mark1.String()].MarkRule; got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

func TestMissingLocalRoutes(t *testing.T) {
	const v4, v6 = netlink.FAMILY_V4, netlink.FAMILY_V6
	route := func(f *Facts, kind int, protocol netlink.RouteProtocol, prefix string) {
		_, dst, _ := net.ParseCIDR(prefix)
		family := map[bool]int{false: v4, true: v6}[strings.Contains(prefix, ":")]
		f.marks.addRoute(netlink.Route{Family: family, Table: 100, Type: kind, Protocol: protocol, Dst: dst})
	}
	routed := func(kind int, protocol netlink.RouteProtocol, prefix string) func(*Facts) {
		return func(f *Facts) {
			route(f, kind, protocol, prefix)
			f.marks.rules = []netlink.Rule{{Family: v4, Table: 100}}
		}
	}
	ruled := func(r netlink.Rule) func(*Facts) {
		return func(f *Facts) {
			route(f, unix.RTN_LOCAL, unix.RTPROT_BOOT, "0.0.0.0/0")
			f.marks.rules = []netlink.Rule{r}
		}
	}
	all := new(^uint32(0))
	anywhere, nearby := firewall.Marking{Distant: true}, firewall.Marking{OnlyForeign: true}
	for name, tt := range map[string]struct {
		change func(*Facts)
		want   string // the table of the cure; "": no finding
	}{
		"no route":         {func(*Facts) {}, "100"},
		"unread routes":    {func(f *Facts) { f.marks.tables = nil }, ""},
		"earlier clients":  {func(f *Facts) { f.marks.counters = map[table.ServiceKey]table.Counters{mark1: {Conns: 1}} }, "100"},
		"foreign VIPs":     {func(f *Facts) { f.Config.Director.LeaveAddresses = true }, ""},
		"a hook":           {(*Facts).withActiveHook, ""},
		"rules of a VIP":   {func(f *Facts) { f.Config.VIPs = []config.VIP{{Rules: "fwmark 1 table 100"}} }, ""},
		"dh for the VIP":   {func(f *Facts) { f.withMark(firewall.Marking{}, "dh") }, ""},
		"wlc for anything": {func(f *Facts) { f.withMark(anywhere, "wlc") }, ""},
		"dh for anything":  {func(f *Facts) { f.withMark(anywhere, "dh") }, "100"},
		"a VIP elsewhere":  {func(f *Facts) { f.withMark(nearby, "wlc") }, ""},
		"dh for a network": {func(f *Facts) { f.withMark(nearby, "dh") }, "100"},
		"not the file's VIP": {func(f *Facts) {
			f.withMark(nearby, "wlc")
			f.Config.VIPs = []config.VIP{{}}
		}, "100"},
		"dh with clients": {func(f *Facts) {
			f.withMark(anywhere, "dh")
			f.marks.counters = map[table.ServiceKey]table.Counters{mark1: {Conns: 1}}
		}, ""},

		"a local route":      {routed(unix.RTN_LOCAL, unix.RTPROT_BOOT, "203.0.113.1/32"), ""},
		"a subnet on lo":     {routed(unix.RTN_LOCAL, unix.RTPROT_KERNEL, "203.0.113.0/24"), ""},
		"an own address":     {routed(unix.RTN_LOCAL, unix.RTPROT_KERNEL, "192.0.2.1/32"), "101"},
		"loopback":           {routed(unix.RTN_LOCAL, unix.RTPROT_KERNEL, "127.0.0.0/8"), "101"},
		"a gateway":          {routed(unix.RTN_UNICAST, unix.RTPROT_BOOT, "0.0.0.0/0"), "101"},
		"a route for IPv6":   {routed(unix.RTN_LOCAL, unix.RTPROT_BOOT, "::/0"), "101"},
		"only the rule":      {func(f *Facts) { f.marks.rules = []netlink.Rule{{Family: v4, Table: 100}} }, "101"},
		"the mark's rule":    {ruled(netlink.Rule{Family: v4, Table: 100, Mark: 1, Mask: all}), ""},
		"an inverted rule":   {ruled(netlink.Rule{Family: v4, Table: 100, Mark: 2, Mask: all, Invert: true}), ""},
		"another mark":       {ruled(netlink.Rule{Family: v4, Table: 100, Mark: 2, Mask: all}), "101"},
		"a rule for IPv6":    {ruled(netlink.Rule{Family: v6, Table: 100}), "101"},
		"a rule for another": {ruled(netlink.Rule{Family: v4, Table: 254}), "101"},
	} {
		f := healthy()
		f.withMark(firewall.Marking{OnlyForeign: true, Distant: true}, "wlc")
		tt.change(f)
		got := ""
		for _, x := range missingLocalRoutes(f) {
			got = strings.Fields(x.Fix)[8]
		}
		if got != tt.want {
			t.Errorf("%s: got the table %q, want %q", name, got, tt.want)
		}
	}
}
