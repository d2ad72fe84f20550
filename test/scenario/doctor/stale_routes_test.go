package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRouteOfAnotherMethod: after a change to dr, a repeated SYN of an older connection is the real server's first packet.
// The kernel then loses all packets by dr, until the real server is edited.
func TestRouteOfAnotherMethod(t *testing.T) {
	for _, method := range []string{"nat", "tun"} {
		t.Run(method, func(t *testing.T) { changeToDR(newFaultyFarm(t, false), method) })
		t.Run(method+" with IPv6", func(t *testing.T) { changeToDR(newFaultyFarm(t, true), method) })
	}
}

func changeToDR(f *faultyFarm, from string) {
	url := f.text("http://192.168.0.105:80/")
	f.server.Run("iptables", "-A", "INPUT", "-p", "4", "-j", "DROP") // it would refuse the tunnel
	f.StartReady(f.text(scenario.WebBy(from, scenario.Web1, "")))
	f.Await("the real server has its weight", func(s status.Status) bool { return s.Virtuals[0].Reals[0].Weight > 0 })
	halfOpen := make(chan error)
	go func() {
		_, err := f.Client.Get(url, 4*time.Second)
		halfOpen <- err
	}()
	f.Await("the kernel has the connection", func(s status.Status) bool {
		r := s.Virtuals[0].Reals[0]
		return r.Active+r.Inactive > 0
	})
	f.Reload(f.text(scenario.WebByDR))
	if <-halfOpen == nil {
		f.T.Fatalf("a request by %s was answered", from)
	}
	load := f.Client.Load(url, lab.Every(100*time.Millisecond))
	if !load.WaitFor(func(r lab.Report) bool { return r.OK > 30 }, 20*time.Second) || len(load.Report().Failed) == 0 {
		f.T.Errorf("want an outage that ends: %v", load.Stop())
	}
	f.T.Log(load.Stop())
}

// TestFailingClientsLeaveWRRAlone: the clients fail for another reason than a route. An edit would make wrr begin again,
// so that its last real servers get nobody.
func TestFailingClientsLeaveWRRAlone(t *testing.T) {
	const servers, each = 12, 6
	f := farm.New(t, 1) // its node lacks the VIP
	file := "[[virtual]]\naddress = \"192.168.0.105:80\"\nscheduler = \"wrr\"\ncheck = { type = \"on\" }\n"
	for i := range servers {
		addr := fmt.Sprint("192.168.0.", 20+i)
		f.Nodes[0].AddAddr("eth0", addr+"/24")
		file += fmt.Sprintf("[[virtual.real]]\naddress = %q\n", addr)
	}
	f.StartReady(file)
	for range servers * each {
		go func() { _, _ = f.Client.Get("http://192.168.0.105/", 4*time.Second) }()
		time.Sleep(time.Second)
	}
	if !strings.Contains(f.Proc.Output(), "clients fail") {
		t.Fatal("the director hasn't seen clients fail")
	}
	time.Sleep(5 * time.Second)
	listed := 0
	for line := range strings.Lines(f.Host.Run("ipvsadm", "-Ln", "--stats")) {
		var server string
		var clients int
		if n, _ := fmt.Sscanf(line, " -> %s %d", &server, &clients); n != 2 {
			continue
		}
		listed++
		if clients < each-1 { // a client that reuses a port is not scheduled again
			t.Errorf("%s got %d clients, want %d", server, clients, each)
		}
	}
	if listed != servers {
		t.Errorf("ipvsadm lists %d real servers", listed)
	}
}
