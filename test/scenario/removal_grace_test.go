package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRemovalGraceForUDP removes a real server with a UDP flow from the file. The flow
// continues until removal_grace has passed, and plan counts it.
func TestRemovalGraceForUDP(t *testing.T) {
	for name, service := range map[string]string{
		"address": "address = \"192.168.0.105:53\"\nprotocol = \"udp\"",
		"fwmark":  "fwmark = 5\nfamily = \"ipv4\"",
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 2)
			f.setup("dr", vip4)
			for _, h := range f.nodes {
				h.Echo("udp", vip4+":53", h.Name)
			}
			f.director.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", vip4, "-j", "MARK", "--set-mark", "5")
			file := func(real string) string {
				return "[[vip]]\naddress = \"192.168.0.105/32\"\ninterface = \"eth0\"\n[[virtual]]\n" +
					service + "\ncheck = { type = \"on\" }\n[[virtual.real]]\n" + real
			}
			f.directorKeys = `removal_grace = "10s"`
			f.start(file(rs1))
			client := newFlow(t, f.client, vip4+":53")
			lab.Eventually(t, "web1 answers", func() bool { return client.ask() == "web1" })
			f.reload(file(rs1 + "\n[[virtual.real]]\n" + rs2))
			time.Sleep(time.Second)

			for grace, want := range map[string]string{"10s": "1 active connection may finish", "0s": "1 active connection cut"} {
				f.directorKeys = `removal_grace = "` + grace + `"`
				f.write(file(rs2))
				if out, _ := f.try("plan", "-c", f.file(), "--socket", f.socket()); !strings.Contains(out, want) {
					t.Errorf("plan with removal_grace = %s doesn't say %q:\n%s", grace, want, out)
				}
			}
			f.directorKeys = `removal_grace = "10s"`
			f.reload(file(rs2))
			for i := range 8 {
				time.Sleep(time.Second)
				if got := client.ask(); got != "web1" {
					t.Fatalf("%d s after the reload, the flow is answered by %q", i+1, got)
				}
			}
			lab.Eventually(t, "the flow moves to web2", func() bool { return client.ask() == "web2" })
		})
	}
}

// TestLeavingServerFails switches off a real server that finishes a UDP flow. The flow moves after the next checks,
// and not only after removal_grace.
func TestLeavingServerFails(t *testing.T) {
	file := func(reals ...string) string {
		return "[[virtual]]\nname = \"dns\"\naddress = \"192.168.0.105:53\"\nprotocol = \"udp\"\n" +
			"check = { type = \"ping\", interval = \"1s\", timeout = \"500ms\" }\nreal = [{ " + strings.Join(reals, " }, { ") + " }]\n"
	}
	for name, remove := range map[string]func(*farm){
		"reload":      func(f *farm) { f.reload(file(rs2)) },
		"real remove": func(f *farm) { f.try("real", "remove", "dns", "192.168.0.101", "--socket", f.socket()) },
		"drain":       func(f *farm) { f.try("drain", "192.168.0.101", "--socket", f.socket()) },
		"restart":     func(f *farm) { f.proc.Kill(); f.start(file(rs2)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 2)
			f.setup("dr", vip4)
			for _, h := range f.nodes {
				h.Echo("udp", vip4+":53", h.Name)
			}
			f.start(file(rs1))
			client := newFlow(t, f.client, vip4+":53")
			lab.Eventually(t, "web1 answers", func() bool { return client.ask() == "web1" })
			f.reload(file(rs1, rs2))
			f.awaitState("dns", "192.168.0.102:53", "up")
			remove(f)
			time.Sleep(5 * time.Second)
			if got := client.ask(); got != "web1" {
				t.Fatalf("while web1 leaves, the flow is answered by %q", got)
			}
			f.nodes[0].Cut()
			lab.Within(t, 5*time.Second, "the flow moves to web2", func() bool { return client.ask() == "web2" })
		})
	}
}

// TestRestartWithAnotherCheck: the new check fails on the server that leaves, but was never meant for it.
func TestRestartWithAnotherCheck(t *testing.T) {
	f, _ := drFarm(t, 2)
	f.nodes[0].Echo("tcp", ":7", "web1")
	f.nodes[1].Echo("tcp", ":7", "web2")
	f.nodes[1].Echo("tcp", ":8", "web2")
	file := func(port, real string) string {
		return "[[virtual]]\n" + echoService + "\ncheck = { type = \"connect\", interval = \"1s\", port = " + port + " }\nreal = [{ " + real + " }]\n"
	}
	f.start(file("7", rs1))
	f.awaitTable("-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1")
	hold := f.client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(time.Second)
	f.proc.Kill()
	f.start(file("8", rs2))
	time.Sleep(10 * time.Second)
	if r := hold.Stop(); r.Broken != nil || r.Server != "web1" {
		t.Errorf("held connection: %v", r)
	}
}
