package forwarding

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestFTPWithSNAT: the data connections get the director's address, too. The servers have no
// route to the client, and vsftpd refuses a data connection from another address. Behind ufw,
// they need open ports, with and without snat.
func TestFTPWithSNAT(t *testing.T) {
	f := newFTPFarm(t)
	for _, h := range f.Nodes {
		h.Run("ip", "route", "del", "default")
		h.Run("ip", "-6", "route", "del", "default")
	}
	f.Host.Run("mkdir", "-p", "/srv/ftp") // the home of the user ftp, which vsftpd enters
	f.Serve("listen=NO\nlisten_ipv6=YES\npasv_min_port=50000\npasv_max_port=50999")
	f.Run(ftpService(farm.VIP4+":21", "snat = true") + ftpService("["+farm.VIP6+"]:21", "snat = true"))
	works := func() {
		t.Helper()
		f.Fetches(true, scenario.PASV, farm.VIP4)
		f.Fetches(true, scenario.EPSV, farm.VIP4)
		f.Fetches(true, scenario.EPSV, "["+farm.VIP6+"]")
	}
	works()
	if f.Look().Reports("ftp-ports") {
		t.Error("the doctor sees closed ports without a firewall")
	}

	f.Host.Run("sh", "-ec", `ufw logging off; ufw --force enable; "$0" firewall --format ufw -c "$1" | sh`, farm.Binary(), f.Config())
	time.Sleep(3 * time.Second) // the director notices the firewall
	f.Fetches(false, scenario.PASV, farm.VIP4)
	for _, x := range f.Look().Findings {
		if x.Check == "ftp-ports" {
			f.Host.Run("sh", "-c", strings.Split(x.Cure, "`")[1])
		}
	}
	works()
	for _, h := range f.Nodes {
		h.Route("default", "10.0.0.1")
		h.Route("default", "fd00:1::1")
	}
	f.Reload(ftpService(farm.VIP4+":21", "") + ftpService("["+farm.VIP6+"]:21", ""))
	time.Sleep(3 * time.Second)
	works()
}
