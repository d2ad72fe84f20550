//go:build debiankernel

package scenario

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestDebianFTPWithSNAT: the data connections get the director's address, too. The servers have no
// route to the client, and vsftpd refuses a data connection from another address. Behind ufw,
// they need open ports, with and without snat.
func TestDebianFTPWithSNAT(t *testing.T) {
	f := newFTPFarm(t)
	for _, h := range f.nodes {
		h.Run("ip", "route", "del", "default")
		h.Run("ip", "-6", "route", "del", "default")
	}
	f.director.Run("mkdir", "-p", "/srv/ftp") // the home of the user ftp, which vsftpd enters
	f.serve("listen=NO\nlisten_ipv6=YES\npasv_min_port=50000\npasv_max_port=50999")
	f.run(ftpService(vip4+":21", "snat = true") + ftpService("["+vip6+"]:21", "snat = true"))
	works := func() {
		t.Helper()
		f.fetches(true, pasv, vip4)
		f.fetches(true, epsv, vip4)
		f.fetches(true, epsv, "["+vip6+"]")
	}
	works()
	if f.look().reports("ftp-ports") {
		t.Error("the doctor sees closed ports without a firewall")
	}

	f.director.Run("sh", "-ec", `ufw logging off; ufw --force enable; "$0" firewall --format ufw -c "$1" | sh`, os.Getenv(binaryVar), f.file())
	time.Sleep(3 * time.Second) // the director notices the firewall
	f.fetches(false, pasv, vip4)
	for _, x := range f.look().Findings {
		if x.Check == "ftp-ports" {
			f.director.Run("sh", "-c", strings.Split(x.Cure, "`")[1])
		}
	}
	works()
	for _, h := range f.nodes {
		h.Route("default", "10.0.0.1")
		h.Route("default", "fd00:1::1")
	}
	f.reload(ftpService(vip4+":21", "") + ftpService("["+vip6+"]:21", ""))
	time.Sleep(3 * time.Second)
	works()
}
