package checks

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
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
			f := farm.New(t, 2)
			f.SetUpNodes("dr", farm.VIP4)
			for _, h := range f.Nodes {
				h.Echo("udp", farm.VIP4+":53", h.Name)
			}
			f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", farm.VIP4, "-j", "MARK", "--set-mark", "5")
			file := func(real string) string {
				return "[[vip]]\naddress = \"192.168.0.105/32\"\ninterface = \"eth0\"\n[[virtual]]\n" +
					service + "\ncheck = { type = \"on\" }\n[[virtual.real]]\n" + real
			}
			f.DirectorKeys = `removal_grace = "10s"`
			f.StartReady(file(farm.Real1))
			client := scenario.NewFlow(t, f.Client, farm.VIP4+":53")
			lab.Eventually(t, "web1 answers", func() bool { return client.Ask() == "web1" })
			f.Reload(file(farm.Real1 + "\n[[virtual.real]]\n" + farm.Real2))
			time.Sleep(time.Second)

			for grace, want := range map[string]string{"10s": "1 active connection may finish", "0s": "1 active connection cut"} {
				f.DirectorKeys = `removal_grace = "` + grace + `"`
				f.Write(file(farm.Real2))
				if out, _ := f.Try("plan", "-c", f.Config()); !strings.Contains(out, want) {
					t.Errorf("plan with removal_grace = %s doesn't say %q:\n%s", grace, want, out)
				}
			}
			f.DirectorKeys = `removal_grace = "10s"`
			f.Reload(file(farm.Real2))
			for i := range 8 {
				time.Sleep(time.Second)
				if got := client.Ask(); got != "web1" {
					t.Fatalf("%d s after the reload, the flow is answered by %q", i+1, got)
				}
			}
			lab.Eventually(t, "the flow moves to web2", func() bool { return client.Ask() == "web2" })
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
	for name, remove := range map[string]func(*farm.Farm){
		"reload":      func(f *farm.Farm) { f.Reload(file(farm.Real2)) },
		"real remove": func(f *farm.Farm) { f.Try("real", "remove", "dns", "192.168.0.101") },
		"drain":       func(f *farm.Farm) { f.Try("drain", "192.168.0.101") },
		"restart":     func(f *farm.Farm) { f.Proc.Kill(); f.StartReady(file(farm.Real2)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := farm.New(t, 2)
			f.SetUpNodes("dr", farm.VIP4)
			for _, h := range f.Nodes {
				h.Echo("udp", farm.VIP4+":53", h.Name)
			}
			f.StartReady(file(farm.Real1))
			client := scenario.NewFlow(t, f.Client, farm.VIP4+":53")
			lab.Eventually(t, "web1 answers", func() bool { return client.Ask() == "web1" })
			f.Reload(file(farm.Real1, farm.Real2))
			f.AwaitState("dns", "192.168.0.102:53", "up")
			remove(f)
			time.Sleep(5 * time.Second)
			if got := client.Ask(); got != "web1" {
				t.Fatalf("while web1 leaves, the flow is answered by %q", got)
			}
			f.Nodes[0].Cut()
			lab.Within(t, 5*time.Second, "the flow moves to web2", func() bool { return client.Ask() == "web2" })
		})
	}
}

// TestRestartWithAnotherCheck: the new check fails on the server that leaves, but was never meant for it.
func TestRestartWithAnotherCheck(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.Nodes[0].Echo("tcp", ":7", "web1")
	f.Nodes[1].Echo("tcp", ":7", "web2")
	f.Nodes[1].Echo("tcp", ":8", "web2")
	file := func(port, real string) string {
		return "[[virtual]]\n" + scenario.EchoService + "\ncheck = { type = \"connect\", interval = \"1s\", port = " + port + " }\nreal = [{ " + real + " }]\n"
	}
	f.StartReady(file("7", farm.Real1))
	f.AwaitTable("-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1")
	hold := f.Client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(time.Second)
	f.Proc.Kill()
	f.StartReady(file("8", farm.Real2))
	time.Sleep(10 * time.Second)
	if r := hold.Stop(); r.Broken != nil || r.Server != "web1" {
		t.Errorf("held connection: %v", r)
	}
}
