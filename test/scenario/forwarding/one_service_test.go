package forwarding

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

// webPorts returns a [[virtual]] for ports of the VIP.
func webPorts(ports string, keys ...string) string {
	return fmt.Sprintf("[[virtual]]\nname = \"web\"\naddress = \"%s:%s\"\nreal = [\"192.168.0.101\", \"192.168.0.102\"]\n%s\n",
		farm.VIP4, ports, strings.Join(keys, "\n"))
}

// newPortsFarm returns a farm whose real servers serve HTTP on the ports 80 and 443. It returns the servers on port 443.
func newPortsFarm(t *testing.T) (f *farm.Farm, on443 []*lab.Web) {
	f, _ = farm.NewDR(t, 2)
	for _, h := range f.Nodes {
		on443 = append(on443, h.Web(":443", h.Name))
	}
	return f, on443
}

func awaitServing(f *farm.Farm, servers int) {
	f.T.Helper()
	f.Await(fmt.Sprint(servers, " real servers serve"), func(s status.Status) bool {
		serving := 0
		for _, r := range s.Virtuals[0].Reals {
			serving += int(r.Weight)
		}
		return serving == servers
	})
}

// wantOneServer wants each user on its own real server at each of the URLs.
func wantOneServer(t *testing.T, when string, users *scenario.StickyUsers, urls ...string) {
	t.Helper()
	for _, url := range urls {
		for i := len(users.Hosts) - 1; i >= 0; i-- { // in the order of their first visit, any scheduler might choose alike
			if got, err := users.Hosts[i].Get(url, time.Second); strings.TrimSpace(got) != users.Homes[i] {
				t.Errorf("%s: user %d at %s: got %q, %v; want %s", when, i, url, got, err, users.Homes[i])
			}
		}
	}
}

// TestOneServiceKeepsUsers: users have one real server on all ports and protocols,
// whatever operators and other programs do.
func TestOneServiceKeepsUsers(t *testing.T) {
	const (
		https   = "http://" + farm.VIP4 + ":443/"
		inRange = "tcp://" + farm.VIP4 + ":5999"
		udp     = "udp://" + farm.VIP4 + ":443"
	)
	f, _ := newPortsFarm(t)
	for _, h := range f.Nodes {
		h.Echo("tcp", ":5999", h.Name)
		h.Echo("tcp", ":6000", h.Name)
		h.Echo("udp", farm.VIP4+":443", h.Name)
	}
	f.StartReady(webPorts("80,443,5000-5999", "fwmark = 1", `protocol = ["tcp", "udp"]`,
		`scheduler = "rr"`, `persistence = "30m"`))
	awaitServing(f, 2)
	users := scenario.NewStickyUsers(f.Network, 2)
	users.Settle()
	wantOneServer(t, "at first", users, https, inRange, udp)
	if got, err := f.Client.Get("tcp://"+farm.VIP4+":6000", time.Second); err == nil {
		t.Errorf("got an answer from %s behind the range, want none", got)
	}
	scenario.Says(t, f.Must("explain", "192.168.0.20"), "web", ":443", ":5999", "Persistence keeps it")
	scenario.Says(t, f.Must("plan", "-c", f.Config()), "Nothing to do")

	f.Host.Run("nft", "flush ruleset; table ip other { chain c { type filter hook prerouting priority 0; meta mark set 9; }; }")
	lab.Eventually(t, "the rules are back", func() bool {
		return strings.Contains(f.Host.Run("nft", "list ruleset"), "gets mark 1")
	})
	wantOneServer(t, "beside another program's mark", users, https)

	f.Must("drain", "192.168.0.101")
	awaitServing(f, 1)
	wantOneServer(t, "during a drain", users, https, udp)
	f.Must("drain", "--move-sessions", "192.168.0.101")
	time.Sleep(time.Second)
	users.WantLeft("after --move-sessions", f.Nodes[0].Name)

	f.Stop()
	scenario.Says(t, f.Must("clean", "--state-dir", f.StateDir()), "removed the nftables rules for firewall marks")
	if got := f.Host.Run("nft", "list tables"); strings.Contains(got, "ipvsd") {
		t.Errorf("after clean: got %s, want no table of ipvsd", got)
	}
}

// TestOneServiceReloads: no request fails on the way to a firewall mark and back, although first checks take long.
func TestOneServiceReloads(t *testing.T) {
	const slow = `check = { type = "external", command = ["/bin/sh", "-c", "sleep 0.5"], interval = "1m" }`
	f, _ := newPortsFarm(t)
	f.StartReady(webPorts("80,443", slow))
	f.Await("both ports serve", func(s status.Status) bool {
		return s.Virtuals[0].Reals[0].Weight > 0 && s.Virtuals[1].Reals[0].Weight > 0
	})
	f.Write(webPorts("80,443", slow, "fwmark = 1"))
	scenario.Says(t, f.WantExit(2, "plan", "-c", f.Config()), "rules for firewall marks are: "+farm.VIP4+":80/tcp gets mark 1")
	if got := f.Host.Run("nft", "list tables"); got != "" {
		t.Errorf("after plan: got %s, want no table", got)
	}

	every := lab.Every(50 * time.Millisecond)
	loads := []*lab.Load{f.Client.Load("http://"+farm.VIP4+"/", every), f.Client.Load("http://"+farm.VIP4+":443/", every)}
	for _, mark := range []string{"fwmark = 1", "fwmark = 7", ""} {
		f.Reload(webPorts("80,443", slow, mark))
		time.Sleep(time.Second)
	}
	for _, load := range loads {
		scenario.NoneFailed(t, load.Stop())
	}
	if got := f.Host.Run("nft", "list tables"); got != "" {
		t.Errorf("without a mark: got %s, want no table", got)
	}
}

// TestOneServiceFindsDeadServers: a passive check finds a dead server between two checks,
// and a check finds one dead port.
func TestOneServiceFindsDeadServers(t *testing.T) {
	f, on443 := newPortsFarm(t)
	f.StartReady(webPorts("443,80", "fwmark = 1", `check.interval = "1h"`))
	awaitServing(f, 2)
	load := f.Client.Load("http://"+farm.VIP4+":443/", lab.Every(100*time.Millisecond))
	time.Sleep(2 * time.Second)
	on443[0].Close()
	awaitServing(f, 1)
	load.Stop()

	f.Reload(webPorts("80,443", "fwmark = 1", `check = { type = "http", interval = "1s" }`))
	f.AwaitState("web", "192.168.0.101:0", status.StateDown)
}

// TestOneServiceShadow: a shadow compares the mark's virtual service with another program's, and writes no rule.
func TestOneServiceShadow(t *testing.T) {
	f, _ := newPortsFarm(t)
	f.Host.Run("sh", "-ec", "ipvsadm -A -f 1 -s wlc; ipvsadm -a -f 1 -r 192.168.0.101 -g; ipvsadm -a -f 1 -r 192.168.0.102 -g -w 5")
	scenario.StartShadow(f, f.Save("shadow.toml", webPorts("80,443", "fwmark = 1")))
	f.Await("only a weight differs", func(s status.Status) bool {
		return len(s.Shadow.Open) == 1 && s.Shadow.Open[0].Kind == status.DiffersWeight
	})
	if got := f.Host.Run("nft", "list tables"); got != "" {
		t.Errorf("got %s, want no table", got)
	}
}

// TestOneServiceFTP: the data connections of passive FTP reach the server of their control connection.
func TestOneServiceFTP(t *testing.T) {
	const dataPorts = "listen=YES\npasv_min_port=50000\npasv_max_port=50999\n"
	f := newFTPFarm(t)
	f.Host.Run("mkdir", "-p", "/srv/ftp")   // the home of the user ftp, which vsftpd enters
	_, _ = f.Host.Try("rmmod", "ip_vs_ftp") // an earlier scenario may have loaded it
	f.Serve(dataPorts)
	f.Run(ftpService(farm.VIP4+":21,50000-50999", "fwmark = 1\npersistence = \"5m\""))
	f.Fetches(true, scenario.EPSV, farm.VIP4)
	_, cure := f.Look().Finding("ftp")
	scenario.Says(t, cure, "pasv_address="+farm.VIP4)
	f.Serve(dataPorts + "pasv_address=" + farm.VIP4)
	f.Fetches(true, scenario.PASV, farm.VIP4)
}
