package inplace

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	labfarm "github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/systemd"
)

// director is a machine whose disk survives a reboot.
type director struct {
	*systemd.Machine
	farm   *farm
	name   string
	number int    // the last part of its addresses
	disk   string // a folder
	boots  int

	importNotes string // the messages of ipvsd config import
}

const hostsFile = "127.0.0.1 localhost\n192.0.2.3 lb1\n192.0.2.4 lb2\n"

func (f *farm) addDirector(name string, number int) *director {
	d := &director{farm: f, name: name, number: number, disk: f.t.TempDir()}
	f.must(unix.Mount("tmpfs", d.disk, "tmpfs", 0, ""))
	f.t.Cleanup(func() { f.must(unix.Unmount(d.disk, unix.MNT_DETACH)) })
	f.must(os.CopyFS(filepath.Join(d.disk, "units"), os.DirFS("testdata/units")))
	f.must(os.Symlink(os.DevNull, filepath.Join(d.disk, "units/dbus.service"))) // Pacemaker wants it, but these resources don't
	f.must(os.MkdirAll(filepath.Join(d.disk, "upper/etc"), 0o755))
	for file, text := range map[string]string{"hostname": name + "\n", "hosts": hostsFile, "resolv.conf": ""} {
		f.must(os.WriteFile(filepath.Join(d.disk, "upper/etc", file), []byte(text), 0o644))
	}
	d.powerOn()
	f.directors = append(f.directors, d)
	return d
}

func (f *farm) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// powerOn boots the disk in a new network namespace, so the kernel has no VIP, table or connection.
func (d *director) powerOn() {
	f := d.farm
	d.boots++
	h := f.net.Bare(fmt.Sprintf("%s-%s-%d", f.t.Name(), d.name, d.boots))
	plug := func(bridge string, card int, addresses ...string) {
		device := fmt.Sprint("eth", card)
		h.Attach(bridge, device, addresses...)
		h.Run("ip", "link", "set", device, "address", net.HardwareAddr{2, 0, 0, 0, byte(card), byte(d.number)}.String())
	}
	plug("lan", 0, fmt.Sprintf("192.0.2.%d/24", d.number), fmt.Sprintf("2001:db8::%d/64", d.number))
	h.Route("default", "192.0.2.1")
	if f.nat {
		plug("back", 1, fmt.Sprintf("10.0.0.%d/24", d.number))
		h.SetSysctl("net.ipv4.ip_forward", "1")
	}
	h.Private("/dev/shm")
	h.Run("chmod", "1777", "/dev/shm")
	m := systemd.Boot(f.t, h, d.disk)
	d.Machine = m
	f.t.Cleanup(func() {
		if f.t.Failed() && m.Init.Running() {
			out, _ := d.try(diagnosis)
			f.t.Logf("%s:\n%s", d.name, out)
		}
	})
}

const diagnosis = `set +e; ip -o address; ipvsadm -Ln; ipvsadm -L --daemon; ipvsd status; ps -eo pid,stat,cgroup,args
	journalctl -o short-precise -n 40 -u keepalived -u pacemaker -u ldirectord -u heartbeat
	cd /var/log; tail -n 60 ldirectord.log ha-log`

func (d *director) powerOff() {
	d.Cut()
	d.Init.Kill()
	d.farm.await(d.name+" is off", func() bool { return !d.succeeds("true") })
}

func (d *director) try(script string) (string, error) {
	return d.Try(d.Enter("bash", "-ec", script)...)
}

func (d *director) succeeds(script string) bool {
	_, err := d.try(script)
	return err == nil
}

// sh runs a script as root, and it must succeed.
func (d *director) sh(script string) string {
	d.farm.t.Helper()
	return d.Run(d.Enter("bash", "-ec", script)...)
}

func (d *director) write(files map[string]string) {
	d.farm.t.Helper()
	for name, text := range files {
		d.farm.must(os.WriteFile(d.Path(name), []byte(text), 0o644))
	}
}

const scriptFile = "/etc/keepalived/script"

// writeScript replaces the file at once, because keepalived may be running it.
func (d *director) writeScript(commands string) {
	d.write(map[string]string{scriptFile + ".new": "#!/bin/sh\n" + commands + "\n"})
	d.sh(fmt.Sprintf("chmod 755 %s.new; mv %[1]s.new %[1]s", scriptFile))
}

func (d *director) startProxy() {
	d.write(map[string]string{"/etc/haproxy/haproxy.cfg": haproxyFile(d.farm.setup)})
	d.sh("mkdir -p /run/haproxy; systemctl start systemd-journald-dev-log.socket haproxy")
}

func (d *director) has(a address) bool {
	if d.farm.instance == useVMAC && strings.Contains(d.Run("ip", "-o", "address", "show", "to", a.ip), " vrrp.") {
		return true
	}
	return labfarm.HasAddress(d.Host, a.device, a.ip)
}

// uses reports whether a real server gets new clients of a port of the IPv4 VIP.
func (d *director) uses(ip string, port int) bool {
	line := fmt.Sprintf(`(?m)^-a -t %s:%d -r %s:%[2]d .*-w 1$`, vip, port, ip)
	return regexp.MustCompile(line).MatchString(labfarm.ReadTable(d.farm.t, d.Host))
}
