package ordinary

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

type director struct {
	*lab.Host
	farm      *farm
	addr, dir string
	priority  int
	proc      *lab.Proc
	proxy     *lab.Web // the program that it tracks, if any
}

func (d *director) String() string { return d.Name }

func (d *director) path(name string) string { return filepath.Join(d.dir, name) }

func (d *director) write() {
	d.farm.save(d.path("ipvsd.toml"), d.farm.file(d))
	d.farm.afterWrite(d)
}

func (d *director) start() {
	t, proc := d.farm.t, d.Start(os.Getenv(binaryVar), "director", "-c", d.path("ipvsd.toml"), "--socket", d.path("socket"))
	d.proc = proc
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s:\n%s", d, proc.Output())
		}
	})
}

func (d *director) stop(signal os.Signal) {
	d.proc.Signal(signal)
	d.awaitEnd()
}

// restart returns when "systemctl restart" would.
func (d *director) restart() {
	d.stop(syscall.SIGUSR2)
	d.start()
	lab.Eventually(d.farm.t, d.Name+" is ready", func() bool { return strings.Contains(d.proc.Output(), `msg="ready`) })
}

func (d *director) powerOff() {
	d.Cut()
	d.proc.Kill()
}

func (d *director) awaitEnd() {
	if err := d.proc.Wait(20 * time.Second); err != nil {
		d.farm.t.Fatalf("%s ended with %v", d, err)
	}
}

func (d *director) try(args ...string) (string, error) {
	return d.Try(slices.Concat([]string{os.Getenv(binaryVar)}, args, []string{"--socket", d.path("socket")})...)
}

// ipvsd runs a command that must exit with 0.
func (d *director) ipvsd(args ...string) {
	d.farm.t.Helper()
	if out, err := d.try(args...); err != nil {
		d.farm.t.Fatalf("%s: ipvsd %s: %v\n%s", d, strings.Join(args, " "), err, out)
	}
}

// startAll makes the first director the active one.
func (f *farm) startAll() {
	if f.reals == nil {
		f.reals = []string{f.servers[0].addr, f.servers[1].addr}
	}
	f.client.Run(os.Getenv(binaryVar), "cluster", "keygen", "-o", filepath.Join(f.dir, "key"))
	for _, d := range f.directors {
		d.write()
	}
	for _, d := range f.directors {
		d.start()
	}
	f.awaitHolders()
	f.awaitAnswer(f.vip, "")
	time.Sleep(3 * time.Second) // for the first verdicts, and the first look at the machine
}

// apply loads the farm's present file on each director, the first one last.
func (f *farm) apply() {
	f.t.Helper()
	for _, d := range slices.Backward(f.directors) {
		d.write()
		d.ipvsd("apply")
	}
}

func (f *farm) holders(vip string) []*director {
	ifname := map[int]string{front: eth(front), routed: "lo"}[f.vipSegment]
	return slices.DeleteFunc(slices.Clone(f.directors), func(d *director) bool {
		return !slices.ContainsFunc(d.Addrs(ifname), func(p netip.Prefix) bool { return p.Addr().String() == vip })
	})
}

func (f *farm) awaitHolders() {
	f.t.Helper()
	lab.Within(f.t, 15*time.Second, fmt.Sprint("the VIP is on ", f.active), func() bool { return slices.Equal(f.holders(f.vip), f.active) })
}

// expectMove waits until the second director has the VIP, and allows what a move costs in this set-up.
func (f *farm) expectMove() {
	f.t.Helper()
	f.active, f.outage = f.directors[1:2], f.gap
	if f.lacks&realServers != 0 { // connections to a program on the director never move
		f.resting.Forget(f.directors[0].Name)
	}
	f.awaitHolders()
	time.Sleep(f.gap)
}

// expectReturn is for the time after the first director's repair.
func (f *farm) expectReturn() {
	f.t.Helper()
	if f.preempts {
		f.active = f.directors[:1]
	}
	f.awaitHolders()
}

// problems returns those of all directors, without the warnings that are allowed.
func (f *farm) problems(allowed func(status.Problem) bool) (list []string) {
	for _, d := range f.directors {
		var s struct{ Problems []status.Problem }
		out, exit := d.try("status", "--json")
		if err := json.Unmarshal([]byte(out), &s); err != nil || (exit == nil) != (len(s.Problems) == 0) {
			list = append(list, fmt.Sprintf("%s: ipvsd status: %v: %.300s", d, exit, out))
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
	t := d.farm.t
	t.Helper()
	var s status.Status
	out, _ := d.try("status", "--json") // it may have problems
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
func (f *farm) expectCleanStatus() {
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
func (f *farm) megabytes() (most int) {
	for _, d := range f.directors {
		most = max(most, d.proc.Megabytes(f.t))
	}
	return most
}
