package forwarding

import (
	"fmt"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

func newFTPFarm(t *testing.T) *scenario.FTPFarm {
	f := &scenario.FTPFarm{Farm: farm.New(t, 0)}
	f.Host.Private("/etc/modules-load.d", "/etc/modprobe.d")
	f.Host.Attach("inside", "eth1", "10.0.0.1/24", "fd00:1::1/64")
	for i := 1; i <= 2; i++ {
		h := f.Net.Bare(fmt.Sprint("ftp", i)).Attach("inside", "eth0", fmt.Sprintf("10.0.0.1%d/24", i), fmt.Sprintf("fd00:1::1%d/64", i))
		h.Route("default", "10.0.0.1")
		h.Route("default", "fd00:1::1")
		f.Nodes = append(f.Nodes, h)
	}
	return f
}

func ftpService(address, more string) string {
	reals := `{ address = "10.0.0.11" }, { address = "10.0.0.12" }`
	if strings.HasPrefix(address, "[") {
		reals = `{ address = "fd00:1::11" }, { address = "fd00:1::12" }`
	}
	return fmt.Sprintf("[[virtual]]\naddress = %q\nforward = \"nat\"\nscheduler = \"rr\"\ncheck = { type = \"ftp\", interval = \"1m\" }\n"+
		"real = [%s]\n%s\n", address, reals, more)
}

// TestFTP: a director that may load modules needs nothing else for passive FTP through nat.
func TestFTP(t *testing.T) {
	f := newFTPFarm(t)
	f.Serve("listen=NO\nlisten_ipv6=YES")
	f.Run(ftpService(farm.VIP4+":21", "") + ftpService("["+farm.VIP6+"]:21", ""))
	f.Fetches(true, scenario.PASV, farm.VIP4)
	f.Fetches(true, scenario.EPSV, farm.VIP4)
	f.Fetches(true, scenario.EPSV, "["+farm.VIP6+"]")
	f.Look().Has("the module is loaded")
}

// TestFTPPersistent: servers that announce the VIP work without the module, so neither the director nor
// the doctor loads it. For servers that announce their own address, the doctor does, also for the next boot.
func TestFTPPersistent(t *testing.T) {
	f := newFTPFarm(t)
	const announceVIP = "listen=YES\npasv_address=" + farm.VIP4
	f.Serve(announceVIP)
	f.Run(ftpService(farm.VIP4+":21", `persistence = "5m"`))
	f.Look("--fix").Has("the servers announce the VIP")
	f.Fetches(true, scenario.PASV, farm.VIP4)

	f.Serve("listen=YES")
	f.Fetches(false, scenario.PASV, farm.VIP4)
	f.Look().Has("the servers announce their own address", "ftp 192.168.0.105:21")
	f.Look("--fix").Has("fixed")
	f.Fetches(true, scenario.PASV, farm.VIP4)
	f.Fetches(true, scenario.EPSV, farm.VIP4)
	if list := f.Host.Run("cat", "/etc/modules-load.d/ip_vs_ftp.conf"); list != "ip_vs_ftp\n" {
		t.Errorf("the modules for the next boot: %q", list)
	}

	f.Serve(announceVIP)
	f.Fetches(false, scenario.PASV, farm.VIP4)
	if _, cure := f.Look().Finding("ftp"); !strings.Contains(cure, "remove pasv_address") {
		t.Errorf("with the module and pasv_address: cure %q", cure)
	}
}

// TestFTPOtherPort follows the doctor's advice for a port that the kernel doesn't know as FTP.
func TestFTPOtherPort(t *testing.T) {
	f := newFTPFarm(t)
	f.Serve("listen=YES\nlisten_port=2121")
	const address = farm.VIP4 + ":2121"
	f.Run(ftpService(address, ""))
	f.Fetches(false, scenario.PASV, address)
	f.Look().Follow("ftp", f.Host) // the module
	f.Fetches(false, scenario.PASV, address)
	f.Look().Follow("ftp", f.Host) // connection tracking
	f.Fetches(true, scenario.PASV, address)
	f.Fetches(true, scenario.EPSV, address)
	f.Look().Has("cured")
}

// TestFTPDirectRouting: passive FTP needs persistence, and `ipvsd config check` says so.
func TestFTPDirectRouting(t *testing.T) {
	f := &scenario.FTPFarm{Farm: farm.New(t, 2)}
	f.SetUpNodes("dr", farm.VIP4)
	f.Serve("listen=YES")
	for _, persistence := range []string{"0s", "5m"} {
		f.Run(fmt.Sprintf("[[virtual]]\naddress = \"%s:21\"\npersistence = %q\nreal = [{ %s }, { %s }]\n", farm.VIP4, persistence, farm.Real1, farm.Real2))
		works := persistence != "0s"
		f.Fetches(works, scenario.PASV, farm.VIP4)
		if out, code := farm.TryOn(t, f.Host, "config", "check", "-c", f.Config()); code != 0 || strings.Contains(out, "add persistence") == works {
			t.Errorf("persistence %s: config check: exit %d\n%s", persistence, code, out)
		}
		f.Proc.Kill()
	}
}

// TestFTPDrain: a user who is logged in to a drained server gets no more data connections, even with ip_vs_ftp.
func TestFTPDrain(t *testing.T) {
	f := newFTPFarm(t)
	f.Serve("listen=YES")
	f.Run(ftpService(farm.VIP4+":21", ""))
	conn, err := f.Client.Dial("tcp", farm.VIP4+":21", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	control := textproto.NewConn(conn)
	defer control.Close()
	ask := func(command string) string {
		_ = control.PrintfLine("%s", command)
		answer, _ := control.ReadLine()
		return answer
	}
	openData := func() error {
		_, port, _ := strings.Cut(ask("EPSV"), "|||")
		_, err := f.Client.Dial("tcp", farm.VIP4+":"+strings.TrimSuffix(port, "|)"), 5*time.Second)
		return err
	}
	_, _ = control.ReadLine()
	ask("USER ftp")
	ask("PASS x")
	if err := openData(); err != nil {
		t.Fatalf("before the drain: got %v, want a data connection", err)
	}
	server := "10.0.0.11"
	if f.Status().Virtuals[0].Reals[0].Active == 0 {
		server = "10.0.0.12"
	}
	const note = "may have to log in again"
	if got, _ := f.Try("drain", server); !strings.Contains(got, note) {
		t.Errorf("drain prints %q, want %q in it", got, note)
	}
	if openData() == nil {
		t.Error("after the drain: got a data connection, want none, as docs/forwarding.md#ftp says")
	}
}
