package reload

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestReload changes everything that a file may change under load: no request
// fails, a held connection lives, and no check history begins anew.
func TestReload(t *testing.T) {
	f, _ := farm.NewDR(t, 3)
	f.Nodes[0].Echo("tcp", ":7", "web1")
	f.Nodes[1].Echo("tcp", ":7", "web2")
	echo := func(reals ...string) string {
		s := "\n[[virtual]]\nname = \"echo\"\naddress = \"192.168.0.105:7\"\nscheduler = \"rr\"\n[virtual.check]\ntype = \"connect\"\ninterval = \"500ms\"\ntimeout = \"400ms\"\n"
		for _, r := range reals {
			s += "[[virtual.real]]\n" + r + "\n"
		}
		return s
	}
	web3 := `address = "192.168.0.104"`
	f.Nodes[2].DelAddr("eth0", "192.168.0.103/24") // the director's own
	f.Nodes[2].AddAddr("eth0", "192.168.0.104/24")
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2) + echo(farm.Real1))
	// More checks than there can be between the first reload and the end.
	f.Await("some checks ran", func(s status.Status) bool {
		return farm.FindReal(s, "web", "192.168.0.102:80").Check.Good >= 20
	})

	load := f.Client.Load("http://192.168.0.105/")
	hold := f.Client.Hold("tcp", "192.168.0.105:7")
	good := farm.FindReal(f.Status(), "web", "192.168.0.102:80").Check.Good
	for _, step := range []struct {
		name, file string
		want       []string
	}{
		{"adds a real server", farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2, web3) + echo(farm.Real1), []string{"-a -t 192.168.0.105:80 -r 192.168.0.104:80 -g -w 1"}},
		{"reweights", farm.WebFile(`scheduler = "wrr"`, farm.Real1+"\n weight = 7", farm.Real2, web3) + echo(farm.Real1), []string{"-A -t 192.168.0.105:80 -s wrr", "-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 7"}},
		{"changes the scheduler and its flags", farm.WebFile("scheduler = \"sh\"\nscheduler_flags = [\"sh-port\", \"sh-fallback\"]", farm.Real1, farm.Real2, web3) + echo(farm.Real1), []string{"-A -t 192.168.0.105:80 -s sh -b sh-fallback,sh-port"}},
		{"removes a real server", farm.WebFile(`scheduler = "rr"`, farm.Real2, web3) + echo(farm.Real1), []string{"!-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 7", "!-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0"}},
		{"takes it back and changes the check", strings.ReplaceAll(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2, web3), `receive = "Test Page"`, `receive = "Test"`) + echo(farm.Real1), []string{"-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1"}},
		{"removes the server of the held connection", farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2, web3) + echo(farm.Real2), []string{"-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 0", "-a -t 192.168.0.105:7 -r 192.168.0.102:7 -g -w 1"}},
		{"turns persistence on", farm.WebFile("scheduler = \"rr\"\npersistence = \"5m\"", farm.Real1, farm.Real2, web3) + echo(farm.Real2), []string{"-A -t 192.168.0.105:80 -s rr -p 300"}},
	} {
		f.Reload(step.file)
		f.AwaitTable(step.want...)
		time.Sleep(300 * time.Millisecond)
		if r := load.Report(); len(r.Failed) > 0 {
			t.Errorf("%s: %v", step.name, r)
			break
		}
	}
	scenario.NoneFailed(t, load.Stop())
	if r := hold.Stop(); r.Broken != nil || r.Server != "web1" {
		t.Errorf("held connection: %v", r)
	}
	if now := farm.FindReal(f.Status(), "web", "192.168.0.102:80").Check.Good; now <= good {
		t.Errorf("the check history of web2 began anew: %d good checks, %d before the reloads", now, good)
	}
}

// TestReloadForward changes the forwarding method and port of real servers
// under load: dr to nat on another port and back.
func TestReloadForward(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.RouteForNAT()
	f.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
	for _, h := range f.Nodes {
		h.Web(":8080", h.Name).Page(farm.TestPage, 200, farm.TestBody)
	}
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	load := f.Client.Load("http://192.168.0.105/")
	nat := []string{
		"address = \"192.168.0.101:8080\"\n forward = \"nat\"",
		"address = \"192.168.0.102:8080\"\n forward = \"nat\"",
	}
	f.Reload(farm.WebFile(`scheduler = "rr"`, nat...))
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:8080 -m -w 1", "!-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0")
	time.Sleep(500 * time.Millisecond)
	f.Reload(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1", "!-a -t 192.168.0.105:80 -r 192.168.0.101:8080 -m -w 0")
	time.Sleep(500 * time.Millisecond)
	scenario.NoneFailed(t, load.Stop())
}

// TestDrift lets foreign hands change the table: what is ours is repaired within
// 5 s, what is theirs stays.
func TestDrift(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	want := f.Table()
	foreign := "-A -t 192.168.0.103:2525 -s lc"
	for _, hurt := range []string{
		"-C",
		"-D -t 192.168.0.105:80",
		"-d -t 192.168.0.105:80 -r 192.168.0.101:80",
		"-e -t 192.168.0.105:80 -r 192.168.0.101:80 -m -w 9 -x 100",
		"-a -t 192.168.0.105:80 -r 192.168.0.199:80 -g",
		"-E -t 192.168.0.105:80 -s wlc -p 60",
	} {
		f.Host.Run(append([]string{"ipvsadm"}, strings.Fields(hurt)...)...)
		lab.Within(t, 5*time.Second, "repaired after ipvsadm "+hurt, func() bool { return f.Table() == want })
	}
	f.Host.Run(append([]string{"ipvsadm"}, strings.Fields(foreign)...)...)
	time.Sleep(3 * time.Second)
	if !strings.Contains(f.Table(), foreign) {
		t.Errorf("the foreign service is gone:\n%s", f.Table())
	}
	s := f.Status()
	if s.Kernel.Foreign != 1 || s.Kernel.Drifts["service_missing"] != 2 || s.Kernel.Drifts["real_missing"] != 1 ||
		s.Kernel.Drifts["real_changed"] != 1 || s.Kernel.Drifts["real_unexpected"] != 1 || s.Kernel.Drifts["service_changed"] != 1 {
		t.Errorf("foreign %d, drifts %v", s.Kernel.Foreign, s.Kernel.Drifts)
	}
}

// TestNeverChecked has one real server that answers no check: it gets no
// traffic before its first good one.
func TestNeverChecked(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	webs[1].Page(farm.TestPage, 404, "no")
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	load := f.Client.Load("http://192.168.0.105/")
	time.Sleep(2 * time.Second)
	r := load.Stop()
	scenario.NoneFailed(t, r)
	if n := webs[1].Count("/"); n != 0 {
		t.Errorf("the server that was never good got %d requests", n)
	}
}

// TestStop stops the daemon in each way and looks at what stays.
func TestStop(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	file := farm.WebFile(`scheduler = "rr"`, farm.Real1)
	has := func(want bool) {
		t.Helper()
		got := f.Holds("192.168.0.105/32")
		if got != want {
			t.Errorf("the director has the address: %v, want %v", got, want)
		}
	}
	end := func(sig syscall.Signal) {
		t.Helper()
		f.StopWith(sig, 10*time.Second)
	}
	f.StartReady(file)
	has(true)
	if f.Status().Addresses[0].State != status.AddressAdded {
		t.Errorf("addresses: %+v", f.Status().Addresses)
	}
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1))
	table := f.Table()

	end(syscall.SIGUSR2)
	has(true)
	if f.Table() != table {
		t.Error("SIGUSR2 changed the table")
	}
	f.LaunchReady()
	end(syscall.SIGTERM)
	has(false)
	if f.Table() != table {
		t.Error("SIGTERM changed the table")
	}
	f.DirectorKeys = "clean_stop = true"
	f.StartReady(file)
	end(syscall.SIGUSR2)
	has(true)
	if f.Table() != table {
		t.Error("SIGUSR2 changed the table with clean_stop")
	}
	f.LaunchReady()
	end(syscall.SIGTERM)
	has(false)
	if got := f.Table(); got != "" {
		t.Errorf("after a clean stop the table has:\n%s", got)
	}
}

// TestLeftover takes a virtual service out of the file while no director runs.
func TestLeftover(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	second := "\n[[virtual]]\naddress = \"192.168.0.106:80\"\n[[virtual.real]]\n" + farm.Real1 + "\n"
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1) + second)
	f.Proc.Kill()
	f.Host.Run("ipvsadm", "-A", "-u", "192.168.0.106:53", "-s", "rr")
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	f.AwaitTable("-A -t 192.168.0.105:80 -s rr", "!-A -t 192.168.0.106:80 -s wlc", "-A -u 192.168.0.106:53 -s rr")
	lab.Eventually(t, "its address is gone", func() bool {
		return !f.Holds("192.168.0.106/32")
	})
}
