package reload

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestRemovedContainer: `ipvsd discover` feeds a director. While Docker fails, the last container serves on.
// When it is removed, whatever gets its address next is not published.
func TestRemovedContainer(t *testing.T) {
	f := farm.New(t, 1)
	f.RouteForNAT()
	f.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
	f.StartWebs()
	var answer atomic.Value
	const good = `{"State": "running", "NetworkSettings": {"Networks": {"bridge": {"IPAddress": "192.168.0.101"}}}}`
	answer.Store(`[` + good + `, {"Names": ["/odd"], "State": "running"}]`)
	docker, err := net.Listen("unix", f.Path("docker.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer docker.Close()
	go func() {
		_ = http.Serve(docker, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, answer.Load()) }))
	}()
	settings, list := f.Path("web.conf"), f.Path("list.json")
	farm.WriteFile(t, settings, fmt.Sprintf("source=docker\nlabel=web\nport=80\nsocket=%s\n", docker.Addr()), 0o600)
	f.Host.Start(farm.Binary(), "discover", settings, list)
	f.StartReady(fmt.Sprintf("[[virtual]]\naddress = \"%s:80\"\nforward = \"nat\"\ndiscover = { file = %q }\n", farm.VIP4, list))
	step := func(what string, served bool, ok func(*status.Discovery) bool) {
		t.Helper()
		f.Await(what, func(s status.Status) bool { return ok(s.Virtuals[0].Discovery) })
		time.Sleep(time.Second)
		if name, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second); (err == nil) != served {
			t.Errorf("%s: the client gets %q, %v", what, name, err)
		}
	}
	step("the odd container is reported", true, func(d *status.Discovery) bool {
		return d.Servers == 1 && strings.Join(d.Refused, "") == "container odd is skipped: it has no address"
	})
	answer.Store("<html>")
	step("the source fails", true, func(d *status.Discovery) bool { return d.Error != "" })
	answer.Store("[]")
	step("the container is removed", false, func(d *status.Discovery) bool { return d.Error == "" && d.Servers == 0 })
	answer.Store("[" + good + "]")
	step("another one has the label", true, func(d *status.Discovery) bool { return d.Servers == 1 && d.Refused == nil })
}

// TestFailingSNATIsReported: on a kernel without nftables for IPv4, neither the log nor the doctor says that all is well.
func TestFailingSNATIsReported(t *testing.T) {
	f := farm.New(t, 1)
	f.StartWebs()
	_, noNAT := f.Host.Try("modprobe", "nft_chain_nat")
	f.Write("[[virtual]]\naddress = \"" + farm.VIP4 + ":80\"\nforward = \"nat\"\nsnat = true\nreal = [{ address = \"192.168.0.101\" }]\n")
	p := f.Launch()
	f.Await("the real server is up", func(s status.Status) bool { return len(s.Virtuals) > 0 && s.Virtuals[0].Up })
	time.Sleep(3 * time.Second)
	doctor, _ := f.Try("doctor")
	if fails := noNAT != nil; strings.Contains(p.Output(), "ready") == fails || strings.Contains(doctor, "nft_chain_nat") != fails {
		t.Errorf("modprobe: %v\ndoctor:\n%s\ndirector:\n%s", noNAT, doctor, p.Output())
	}
}

// TestListedOwnNode: the director's own machine is in the list, with a port that accepts nothing, as on a node
// of a Swarm. Its share goes to the address in the label ipvsd_local, or to the others, and no request hangs.
func TestListedOwnNode(t *testing.T) {
	f := farm.New(t, 1)
	f.RouteForNAT()
	f.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
	f.StartWebs()
	reserved, err := f.Host.Listen("tcp", ":80")
	if err != nil {
		t.Fatal(err)
	}
	defer reserved.Close()
	f.Host.Attach("gwbridge", "eth1", "172.18.0.1/16")
	mesh := f.Net.Bare("mesh").Attach("gwbridge", "eth0", "172.18.0.2/16")
	mesh.Route("default", "172.18.0.1")
	mesh.Web(":80", "mesh")
	list := f.Path("list.json")
	f.StartReady(fmt.Sprintf("[[virtual]]\naddress = \"%s:80\"\nforward = \"nat\"\nscheduler = \"rr\"\ndiscover = { file = %q }\n", farm.VIP4, list))
	for i, local := range []string{"none", "172.18.0.2:80"} {
		text := fmt.Sprintf(`[{"targets": ["192.168.0.101:80", "192.168.0.103:80"], "labels": {"ipvsd_local": %q}}]`, local)
		farm.WriteFile(t, list, text, 0o644)
		time.Sleep(3 * time.Second)
		load := f.Client.Load("http://" + farm.VIP4 + "/")
		time.Sleep(time.Second)
		r := load.Stop()
		scenario.NoneFailed(t, r)
		if out, _ := f.Try("status"); len(r.Servers) != i+1 || !strings.Contains(out, "machine") {
			t.Errorf("with %s: %v\n%s", local, r, out)
		}
	}
}
