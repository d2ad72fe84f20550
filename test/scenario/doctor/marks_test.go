package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const markRule = "iptables -t mangle -A PREROUTING -p tcp --dport 80 -j MARK --set-mark 1"

// markedWeb returns a file with a hand-written mark, and the VIP on the director.
func markedWeb(scheduler, family string) string {
	return onEth0 + "[[virtual]]\nname = \"web\"\nfwmark = 1\nreal = [\"192.168.0.101\"]\n" +
		"check = { type = \"connect\", port = 80 }\nscheduler = \"" + scheduler + "\"\nfamily = \"" + family + "\"\n"
}

func (f *faultyFarm) runMarked(scheduler string) {
	f.run(markedWeb(scheduler, map[bool]string{false: "ipv4", true: "ipv6"}[f.ipv6]))
}

// transparent sends the client's packets for a distant address to the director, and the real server accepts them.
func transparent(scheduler, match string) func(*faultyFarm) {
	return func(f *faultyFarm) {
		f.sh(f.server, "ip address add 203.0.113.1/32 dev lo")
		f.sh(f.Client, "ip route add 203.0.113.0/24 via 192.168.0.103")
		f.sh(f.Host, "ip route add 10.0.0.0/24 dev eth0 table 100; "+markRule+match) // the cure must avoid this table
		f.runMarked(scheduler)
		f.served = func() error {
			_, err := f.Client.Get(f.text("http://203.0.113.1:80/"), time.Second)
			return err
		}
	}
}

// TestMarkForVIPNeedsNoRoute: the doctor stays silent where clients connect to a VIP of the director.
func TestMarkForVIPNeedsNoRoute(t *testing.T) {
	f := newFaultyFarm(t, false)
	f.sh(f.Host, "iptables -t mangle -N own; iptables -t mangle -A own -j MARK --set-mark 1\n"+
		"iptables -t mangle -A PREROUTING -d 192.168.0.105 -j own")
	f.runMarked("dh")
	if scenario.ExamineDirector(f.Director).Reports("mark-route") {
		t.Error("with a rule for the VIP, the doctor wants a local route")
	}
	f.sh(f.Host, markRule)
	if err := f.served(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Second) // the kernel adds up its counters every 2 s
	if scenario.ExamineDirector(f.Director).Reports("mark-route") {
		t.Error("with a rule for all addresses and clients at the VIP, the doctor wants a local route")
	}
}

// TestMissingMarkRule: status and doctor warn only while the other director has a rule, and no VIP moves.
func TestMissingMarkRule(t *testing.T) {
	c := farm.NewCluster(t, 2)
	first, second := c.Directors[0], c.Directors[1]
	warns := func(s status.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p status.Problem) bool { return p.Code == "would_not_serve" })
	}
	c.StartServices(markedWeb("wlc", "ipv4"))
	c.AwaitHolder(first.Name)
	time.Sleep(15 * time.Second)
	if warns(first.Status()) || scenario.ExamineDirector(first).Reports("mark-rule") {
		t.Error("got a warning, want none while no director has a rule, as with tc")
	}

	second.Host.Run("sh", "-c", markRule)
	first.Await("the active director lacks the rule", warns)
	time.Sleep(15 * time.Second)
	if !first.HoldsVIP() {
		t.Fatal("the VIP has moved")
	}
	_, cure := scenario.ExamineDirector(first).Finding("mark-rule")
	scenario.Says(t, cure, "copy the rule from "+second.Name, "iptables-save")
	first.Host.Run("sh", "-c", `printf %s "$0" | iptables-restore`, second.Host.Run("iptables-save"))
	if scenario.ExamineDirector(first).Reports("mark-rule") {
		t.Error("the finding stays after the cure")
	}
	lab.Within(t, 30*time.Second, "the problem ends", func() bool { return !warns(first.Status()) })
	if _, err := c.Client.Get("http://192.168.0.105/", time.Second); err != nil {
		t.Error(err)
	}
}
