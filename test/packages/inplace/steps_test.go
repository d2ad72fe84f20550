package inplace

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

const (
	page       = "switch.md"
	configFile = "/etc/ipvsd/ipvsd.toml"
	keyFile    = "/etc/ipvsd/cluster.key"
)

// find returns the group of a pattern in a page of the manual.
func (f *farm) find(page, pattern string) string {
	f.t.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	f.must(err)
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		f.t.Fatalf("%s has nothing that matches %s", page, pattern)
	}
	return string(match[1])
}

func (f *farm) block(page, name string) string {
	f.t.Helper()
	return f.find(page, "(?s)```\\w+ name="+name+"\n(.*?)```")
}

// units returns the page's command that sets $old.
func (f *farm) units() string {
	command := f.find(page, `\| `+f.old.name+" \\| `(old=.*)`")
	if f.unit {
		command += `" ldirectord"`
	}
	return command
}

// run runs a block of the page.
func (d *director) run(name string) {
	f := d.farm
	f.t.Helper()
	f.t.Logf("%s: %s\n%s", d.name, name, d.sh(f.commands(name)))
}

// wantRefusal runs a block of the page, which must fail and print each of the phrases.
func (d *director) wantRefusal(name string, phrases ...string) {
	f := d.farm
	f.t.Helper()
	out, err := d.try("exec 2>&1\n" + f.commands(name))
	f.t.Logf("%s: %s\n%s", d.name, name, out)
	if err == nil {
		f.t.Fatalf("%s: %s succeeded, want a refusal", d.name, name)
	}
	for _, phrase := range phrases {
		if !strings.Contains(out, phrase) {
			f.t.Fatalf("%s: the refusal of %s lacks %q", d.name, name, phrase)
		}
	}
}

func (f *farm) commands(block string) string {
	f.t.Helper()
	return f.units() + "\n" + strings.ReplaceAll(f.block(page, block), "ipvsd adopt", "ipvsd adopt"+f.adoptFlags)
}

// step is a numbered step of the page. It returns when the page lets the operator go on.
type step struct {
	number int
	onLb2  bool
	do     func()
}

func (f *farm) steps() (list []step) {
	all := []step{
		{1, false, f.prepare},
		{2, true, f.stopOldStandby},
		{3, false, func() { f.lb1.run("kill-old") }},
		{4, false, f.adopt},
		{5, true, f.startStandby},
		{6, true, f.stopStandby},
		{7, false, f.release},
		{8, false, f.startOld},
		{9, true, f.startOldStandby},
	}
	for _, s := range all {
		lacksMachine := f.single && s.onLb2
		if !lacksMachine && !slices.Contains(f.skip, s.number) {
			list = append(list, s)
		}
	}
	return list
}

func (f *farm) prepare() {
	f.writeConfiguration()
	for _, d := range f.directors {
		d.run("check")
	}
}

func (f *farm) writeConfiguration() {
	for _, d := range f.directors {
		f.importFiles(d)
	}
	if !f.single {
		f.lb1.run("key")
		f.lb2.write(map[string]string{keyFile: f.lb1.sh("cat " + keyFile)})
		f.lb2.sh("chmod 600 " + keyFile) // as scp leaves it
	}
}

// importFiles runs the migration page's import, with the changes that the pages describe in words.
func (f *farm) importFiles(d *director) {
	command, _, _ := strings.Cut(f.block(f.old.page, "import"), "\n")
	if f.single {
		command = strings.Replace(command, ",192.0.2.4", "", 1)
	}
	if f.unit {
		command = strings.Replace(command, " >", " /etc/ha.d/ldirectord.cf >", 1)
	}
	d.importNotes = d.sh("(" + command + "\n) 2>&1 || test $? = 3")
	f.t.Logf("%s: import\n%s", d.name, d.importNotes)
	text := d.sh("cat " + configFile)
	if f.single {
		text = regexp.MustCompile(`(?ms)^ *\[cluster.*?\n\n`).ReplaceAllString(text, "")
	}
	if f.old.name == pacemaker.name {
		text += f.block(page, "pacemaker")
		for _, a := range f.addresses()[1:] {
			text += fmt.Sprintf("\n[[vip]]\naddress = %q\ninterface = %q\n", a, a.device)
		}
	}
	d.write(map[string]string{configFile: text})
}

func (f *farm) stopOldStandby() {
	if f.old.name == pacemaker.name {
		f.lb2.run("maintenance")
	}
	f.lb2.run("stop-old")
}

func (f *farm) adopt() {
	f.lb1.run("adopt")
	f.awaitStatus(f.lb1, ", active, ")
}

func (f *farm) startStandby() {
	f.lb2.run("start-standby")
	if f.proxy {
		return
	}
	f.awaitStatus(f.lb1, "has all connections")
	f.lb1.run("failover")
	f.awaitOnlyHolder(f.lb2)
}

func (f *farm) stopStandby() {
	if !f.proxy {
		f.awaitStatus(f.lb2, "has all connections")
	}
	f.lb2.run("stop-standby")
}

func (f *farm) awaitStatus(d *director, phrase string) {
	f.t.Helper()
	f.await("the status of "+d.name+" says "+phrase, func() bool {
		out, _ := d.try("ipvsd status")
		return strings.Contains(out, phrase)
	})
}

func (f *farm) release() {
	if f.old.name == keepalived.name {
		f.lb1.run("start-keepalived")
	} else {
		f.lb1.run("release")
	}
}

func (f *farm) startOld() {
	switch f.old.name {
	case keepalived.name:
		instances := strings.Count(f.lb1.sh("cat /etc/keepalived/keepalived.conf"), "vrrp_instance")
		f.await("keepalived is master", func() bool { return strings.Count(f.lb1.sh(keepalivedLog), "Entering MASTER STATE") >= instances })
		f.lb1.run("remove-copy")
	case pacemaker.name:
		f.lb1.run("start-pacemaker")
	case heartbeat.name:
		f.lb1.run("start-heartbeat")
		f.await("heartbeat has all resources", func() bool { return f.lb1.succeeds(`sleep 1; [ "$(cl_status rscstatus)" = all ]`) })
	}
}

func (f *farm) startOldStandby() {
	f.lb2.run("start-old")
	f.awaitOldCluster()
	if f.old.name == pacemaker.name {
		f.lb2.run("end-maintenance")
		f.lb2.sh("crm_resource --wait")
	}
}
