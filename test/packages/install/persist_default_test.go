package install

import (
	"strings"
	"testing"
)

const plainSetup = "ipvsd realserver setup --vip " + vip + " --vip fd00::105"

// TestPersistOnlyOnTheMachine: where files for the next boot can't be written or would be wrong, setup succeeds without them.
func TestPersistOnlyOnTheMachine(t *testing.T) {
	n := bootNode(t, networkd, nil)
	n.install(newer)
	for why, start := range map[string]string{
		"another network namespace": `unshare --net sh -ec "$0"`,
		"read-only":                 `unshare --mount sh -ec "mount --rbind /etc /etc; mount -o remount,bind,ro /etc; $0"`,
		"chroot":                    `cp -a /etc/systemd /run/etc; unshare --mount sh -ec "mount --bind /run/etc /etc; $0"`,
	} {
		out := n.run("sh", "-ec", start, plainSetup+"; ipvsd realserver teardown")
		if !strings.Contains(out, why) {
			t.Errorf("want a note with %q, got:\n%s", why, out)
		}
		if strings.Contains(out, "wrote") {
			t.Errorf("%s: want no files, got:\n%s", why, out)
		}
	}

	n.change(plainSetup + "; systemctl enable --no-reload --now web")
	n.reboot()
	n.expectServing("after a reboot")
	n.change(plainSetup + " --persist=false")
	n.expectServing("after --persist=false")
	n.expectNoStandIns("after --persist=false")
	n.reboot()
	if n.onLoopback(vip) {
		t.Error("the VIP is back after --persist=false and a reboot")
	}
	n.tearDown()
}

// TestPersistFromBootScript: the operator's own unit or stanza runs setup at each boot, and teardown at its end.
func TestPersistFromBootScript(t *testing.T) {
	const unit = "[Unit]\nBefore=network.target\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=" + plainSetup +
		"\nExecStop=ipvsd realserver teardown\n[Install]\nWantedBy=multi-user.target\n"
	const stanzas = loStanza + eth0Stanzas + " up " + plainSetup + "\n down ipvsd realserver teardown\n"
	for _, row := range []struct {
		name                        string
		software                    networkSoftware
		file, text, enable, restart string
	}{
		{"networkd", networkd, "/etc/systemd/system/own.service", unit, "own web", "systemctl restart own"},
		{"ifupdown", ifupdown, interfacesFile, stanzas, "web", ifupdown.restart},
	} {
		runRow(t, row.name, []string{"ifupdown"}, func(t *testing.T) {
			n := bootNode(t, row.software, nil)
			n.install(newer)
			n.write(row.file, row.text)
			n.change("systemctl enable --no-reload " + row.enable)
			for _, when := range []string{"after the first boot", "after the second boot"} {
				n.reboot()
				n.expectServing(when)
			}
			n.change(row.restart)
			n.expectServing("after a restart")
		})
	}
}
