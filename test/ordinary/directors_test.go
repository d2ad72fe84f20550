package ordinary

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const stopLimit = 20 * time.Second

// director is asked by commands and not by the API, so that any release can be tested.
type director struct {
	*farm.Director
	farm     *testFarm
	addr     string
	number   int // in its address on each segment
	priority int
	proxy    *lab.Web // the program that it tracks, if any
	ownRules string   // what the operator has appended to /etc/nftables.conf
}

func (d *director) String() string { return d.Name }

func (d *director) configure() {
	d.DirectorKeys = "inherit_capabilities = true\n" + d.farm.directorKeys
	d.Write(d.farm.file(d))
	d.farm.afterWrite(d)
}

// restart returns when "systemctl restart" would.
func (d *director) restart() {
	d.StopWith(syscall.SIGUSR2, stopLimit)
	d.Launch()
	lab.Eventually(d.T, d.Name+" is ready", func() bool { return strings.Contains(d.Proc.Output(), `msg="ready`) })
}

// startAll makes the first director the active one.
func (f *testFarm) startAll() {
	if f.reals == nil {
		f.reals = []string{f.servers[0].addr, f.servers[1].addr}
	}
	f.key = farm.NewKey(f.t, f.client)
	for _, d := range f.directors {
		d.configure()
	}
	for _, d := range f.directors {
		d.Launch()
	}
	f.undoFirstElection()
	f.awaitHolders()
	f.awaitAnswer(f.vip, "")
	time.Sleep(3 * time.Second) // for the first verdicts, and the first look at the machine
	if f.busy {
		f.startSite()
	}
}

// undoFirstElection restarts a director that has won against a higher priority, because it was ready first.
// A failover would pin the group.
func (f *testFarm) undoFirstElection() {
	f.t.Helper()
	lab.Eventually(f.t, "a director has the VIP", func() bool { return len(f.holders(f.vip)) > 0 })
	for _, d := range f.holders(f.vip) {
		if !slices.Contains(f.active, d) {
			time.Sleep(3 * time.Second)
			d.Stop()
			d.Launch()
		}
	}
}

// apply loads the farm's present file on each director, the first one last.
func (f *testFarm) apply() {
	f.t.Helper()
	for _, d := range slices.Backward(f.directors) {
		d.configure()
		d.Must("apply")
	}
}

func (f *testFarm) holders(vip string) []*director {
	ifname := map[int]string{front: eth(front), routed: "lo"}[f.vipSegment]
	return slices.DeleteFunc(slices.Clone(f.directors), func(d *director) bool {
		return !farm.HasAddress(d.Host, ifname, vip)
	})
}

func (f *testFarm) awaitHolders() {
	f.t.Helper()
	lab.Within(f.t, 15*time.Second, fmt.Sprint("the VIP is on ", f.active), func() bool { return slices.Equal(f.holders(f.vip), f.active) })
}

// expectMove waits until the second director has the VIP, and allows what a move costs in this set-up.
func (f *testFarm) expectMove() {
	f.t.Helper()
	f.active, f.outage = f.directors[1:2], f.gap
	if f.lacks&realServers != 0 { // connections to a program on the director never move
		f.resting.Forget(f.directors[0].Name)
	}
	if f.lacks&lasting != 0 {
		for _, s := range f.servers {
			f.resting.Forget(s.Name)
		}
	}
	f.awaitHolders()
	time.Sleep(f.gap)
}

// expectReturn is for the time after the first director's repair.
func (f *testFarm) expectReturn() {
	f.t.Helper()
	if f.preempts {
		f.active = f.directors[:1]
	}
	f.awaitHolders()
}

// problems returns those of all directors, without the warnings that are allowed.
func (f *testFarm) problems(allowed func(status.Problem) bool) (list []string) {
	for _, d := range f.directors {
		var s struct{ Problems []status.Problem }
		out, exit := d.Try("status", "--json")
		if err := json.Unmarshal([]byte(out), &s); err != nil || (exit == 0) != (len(s.Problems) == 0) {
			list = append(list, fmt.Sprintf("%s: ipvsd status: exit status %d: %.300s", d, exit, out))
		}
		for _, p := range s.Problems {
			if p.Severity != status.Warning || !allowed(p) {
				list = append(list, fmt.Sprintf("%s about %s: %s %s: %s", d, p.Director, p.Severity, p.Code, p.Text))
			}
		}
	}
	return list
}

// expectNoExcuse wants each check to have counted, and no problem to blame connection tracking.
func (d *director) expectNoExcuse() {
	t := d.T
	t.Helper()
	var s status.Status
	out, _ := d.Try("status", "--json") // it may have problems
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		t.Fatalf("%s: ipvsd status: %v", d, err)
	}
	for _, v := range s.Virtuals {
		for _, r := range v.Reals {
			if r.Check.Void > 0 {
				t.Errorf("%s has %d void checks: %s", r.Address, r.Check.Void, r.Reason)
			}
		}
	}
	if slices.ContainsFunc(s.Problems, func(p status.Problem) bool { return strings.Contains(p.Text+p.Cure, "nf_conntrack_max") }) {
		t.Errorf("the status blames the tracking table: %+v", s.Problems)
	}
}

// expectCleanStatus gives the directors half a minute to notice that all is well.
func (f *testFarm) expectCleanStatus() {
	f.t.Helper()
	allowed := func(p status.Problem) bool {
		if f.manyStarts && strings.Contains(p.Text, "times within a minute") {
			return true
		}
		return p.Director != f.active[0].Name && slices.Contains(f.standbyWarns, p.Code)
	}
	for began := time.Now(); ; time.Sleep(3 * time.Second) {
		list := f.problems(allowed)
		if len(list) == 0 {
			return
		}
		if time.Since(began) > 30*time.Second {
			f.t.Errorf("problems:\n%s", strings.Join(list, "\n"))
			return
		}
	}
}

// megabytes returns the memory of the largest director.
func (f *testFarm) megabytes() (most int) {
	for _, d := range f.directors {
		most = max(most, d.Proc.Megabytes(f.t))
	}
	return most
}
