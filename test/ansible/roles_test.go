package ansible

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestRoles goes from empty machines to a farm with the example's files, and then changes it.
func TestRoles(t *testing.T) {
	newFarm(t).steps(
		step{"first install", install},
		step{"second run", runAgain},
		step{"end of retry", endRetry},
		step{"broken file", brokenFile},
		step{"new file and new package", upgrade},
	)
}

func TestCheckOnEmptyMachines(t *testing.T) {
	f := newFarm(t)
	out := f.succeeds("site.yml", "--check", "--diff", "--limit", "lb1,web1")
	if !strings.Contains(out, `+address = "192.168.0.105:80"`) || strings.Contains(out, "changed=0") {
		f.Errorf("want changes on both machines, and the new file:\n%s", out)
	}
	for _, m := range []*machine{f.lb1, f.web1} {
		if m.Has("/usr/bin/ipvsd") || m.Has("/etc/ipvsd") || m.Has("/var/cache/ipvsd.deb") {
			f.Errorf("--check has changed %s", m.Name)
		}
	}
}

func install(f *farm) {
	f.write("host_vars/web1.yml", "ipvsd_retry: [80, 82]")
	f.succeeds("site.yml")
	if key := f.lb1.read(keyFile); key == "" || key != f.lb2.read(keyFile) {
		f.Error("the directors don't have the same key")
	}
	f.wantStates("up up")
	f.serves(func() {}, "80")
}

func runAgain(f *farm) {
	before := f.lb1.status()
	if out := f.succeeds("site.yml"); strings.Count(out, "changed=0") != 4 {
		f.Errorf("want no change:\n%s", out)
	}
	if now := f.lb1.status(); !now.Config.Loaded.Equal(before.Config.Loaded) {
		f.Error("the director has loaded its file again")
	}
}

// endRetry empties ipvsd_retry, which web1 has had since the first install.
func endRetry(f *farm) {
	f.write("host_vars/web1.yml", "ipvsd_retry: []")
	f.write("nodes.yml", "[{hosts: web1, become: true, gather_facts: false, roles: [ipvsd_real_server]}]")
	f.client.Route(vip+"/32", "192.168.0.101")
	defer f.client.Run("ip", "route", "del", vip)
	for _, flag := range []string{"--check", "--diff"} {
		if out := f.succeeds("nodes.yml", flag); !strings.Contains(out, "changed=1") {
			f.Errorf("%s: want one change:\n%s", flag, out)
		}
		_, err := f.client.Dial("tcp", vip+":82", time.Second)
		if want := flag != "--check"; errors.Is(err, syscall.ECONNREFUSED) != want {
			f.Errorf("%s: got %v, want a refusal: %t", flag, err, want)
		}
	}
}

// brokenFile comes together with a new package. lb2 has also lost its key, which only a director outside of --limit has.
func brokenFile(f *farm) {
	before, key := f.lb2.read(configFile), f.lb1.read(keyFile)
	f.lb2.sh("rm " + keyFile)
	f.write("broken.j2", f.read("ipvsd.toml.j2")+"wieght = 2\n")
	f.fails("ipvsd.toml.new:27:", "site.yml", "--limit", "lb2,web1", "--diff", "-vvv", "-e", "ipvsd_config=broken.j2 ipvsd_deb="+deb(newer))
	if f.lb2.read(configFile) != before || f.lb2.status().Version != older || f.lb2.Has(configFile+".new") {
		f.Error("lb2 was changed")
	}
	if !strings.Contains(f.web1.sh("ipvsd version"), older) {
		f.Error("web1 was upgraded")
	}
	if f.lb1.read(keyFile) != key || f.lb2.read(keyFile) != key {
		f.Error("the key was not kept")
	}
}

// upgrade uses the role in a playbook of the operator, and the package from an apt repository.
func upgrade(f *farm) {
	l, err := f.client.Listen("tcp", ":80")
	if err != nil {
		f.Fatal(err)
	}
	defer l.Close()
	go http.Serve(l, http.FileServer(http.Dir(repository())))
	f.client.Run("cp", repository()+"/ipvsd.gpg", f.dir)
	f.write("group_vars/all.yml", `{ipvsd_deb: "", ipvsd_repository: "http://192.168.0.1"}`)
	f.write("ipvsd.toml.j2", f.read("ipvsd.toml.j2")+shop)
	f.write("own.yml", "[{hosts: ipvsd_directors, become: true, gather_facts: false, roles: [ipvsd_director]}]")
	f.activate(f.lb1) // the first in the inventory

	f.serves(func() { f.succeeds("own.yml") }, "80")
	f.wantStates("up up up up")
	one, two := f.lb1.status(), f.lb2.status()
	if one.Version != newer || two.Version != newer || !two.Started.Before(one.Started) || !two.Active {
		f.Errorf("want lb2 upgraded first, and active; lb1: %s since %v; lb2: %s since %v, active: %v",
			one.Version, one.Started, two.Version, two.Started, two.Active)
	}
	var written []os.FileInfo
	for _, m := range []*machine{f.lb2, f.lb1} {
		log := m.sh("journalctl -o cat -u ipvsd")
		if strings.Count(log, "Started ipvsd") != 2 || !strings.Contains(log, "reload") {
			f.Errorf("%s: want a reload for the file, and only one restart:\n%s", m.Name, log)
		}
		info, err := os.Stat(m.Path(configFile))
		if err != nil {
			f.Fatal(err)
		}
		written = append(written, info)
	}
	if !written[0].ModTime().Before(written[1].ModTime()) {
		f.Error("the active director got the file first")
	}
}
