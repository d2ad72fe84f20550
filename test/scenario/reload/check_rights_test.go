package reload

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestCommandsCheckWithDirectorsRights has a director that is not the package's: it runs as bob, with the group 77.
func TestCommandsCheckWithDirectorsRights(t *testing.T) {
	f := scenario.NewShadowUsers(t)
	f.Sh(`install ` + farm.Binary() + ` /run/binary; install -d -o bob /run/state; chown bob /run/ipvsd
		echo secret >/run/roots; chmod 600 /run/roots; install -g 77 -m 640 /run/roots /run/shared
		install -m 600 /etc/ssl/certs/ca-certificates.crt /run/roots.pem`)
	file := func(director, check, weight string) string {
		return "[director]\nstate_dir = '/run/state'\n" + director + "\n[[virtual]]\nname = 'web'\naddress = '" + farm.VIP4 + ":80'\n" +
			"check = { " + check + " }\nreal = [{ address = '192.168.0.101', weight = " + weight + " }]\n"
	}
	const program, inherit = "type = 'external', command = ['/run/check']", "inherit_capabilities = true"
	const login = "type = 'redis', port = 9, password_file = " // down, if it is tried
	type trial struct {
		command, owner, director, check string
		code                            int
		says, ran                       string // ran: the program's user, and 3 for the director's capabilities
	}
	try := func(c trial) {
		f.Put("/run/new.toml", file(c.director, c.check, "5"))
		f.Sh("chown " + c.owner + " /run/new.toml")
		out, code := farm.TryOn(t, f.Host, strings.Fields(c.command+" -c /run/new.toml")...)
		ran := f.Sh("touch /run/out/ran; cat /run/out/ran; rm /run/out/ran")
		lacksStep := c.command == "plan" && !strings.Contains(out, "-w 5")
		if code != c.code || ran != c.ran || !strings.Contains(out, c.says) || lacksStep {
			t.Errorf("%+v: exit %d, the program ran as %q\n%s", c, code, ran, out)
		}
	}
	try(trial{"probe web", "root", "", program, 0, "as the user ipvsd", "4001"})

	f.Put("/run/old.toml", file("", "type = 'connect'", "1"))
	const caps = "+net_admin,+net_raw"
	f.Host.Start("setpriv", "--reuid=bob", "--regid=bob", "--groups=77", "--inh-caps", caps, "--ambient-caps", caps,
		"/run/binary", "director", "-c", "/run/old.toml")
	lab.Eventually(t, "the real server is up", func() bool {
		out, _ := farm.TryOn(t, f.Host, "status", "--json")
		return strings.Contains(out, `"state": "up"`)
	})
	for _, c := range []trial{
		{"probe web", "root", "", program, 0, "= up", "4003"},
		{"plan", "root", "", program, 2, ": up", "4003"},
		{"plan", "root", inherit, program, 2, ": up", "4003 3"},
		{"plan", "bob", inherit, program, 2, ": up", "4003 3"},
		{"plan", "root", "", "type = 'ping'", 2, ": up", ""},
		{"plan", "root", "", login + "'/run/shared'", 1, ": down", ""},
		{"plan", "root", "", login + "'/run/roots'", 1, "with the director's rights", ""},
		{"plan", "root", "", "type = 'https', request = '/', ca_file = '/run/roots.pem'", 1, "with the director's rights", ""},
		{"plan", "root", "", "type = 'external', command = ['/run/mon/check']", 2, ": unknown", ""},
		{"plan", "mon", inherit, program, 2, ": unknown", ""},
		{"plan", "mon", "", login + "'/run/shared'", 2, ": unknown", ""},
		{"plan", "mon", "", "type = 'http', request = '/ldirector.html'", 2, ": up", ""},
		{"probe web", "mon", inherit, program, 0, "the user mon", "4002"},
	} {
		try(c)
	}

	f.Put("/run/new.toml", file("", program, "1"))
	f.Sh("chown mon /run/new.toml")
	if out, code := farm.TryOn(t, f.Host, "plan", "-c", "/run/new.toml"); code != 2 || !strings.Contains(out, ": unknown") {
		t.Errorf("an untried check is the only change: exit %d\n%s", code, out)
	}
}
