package scenario

import (
	"fmt"
	"net/textproto"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// ftpFarm is a director with two vsftpd behind it, in a network that the client can't reach.
// Each has a file "name" with its name.
type ftpFarm struct {
	*farm.Farm
	servers []*lab.Proc
}

func newFTPFarm(t *testing.T) *ftpFarm {
	f := &ftpFarm{Farm: farm.New(t, 0)}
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

// serve starts or restarts the servers with more lines in vsftpd.conf.
func (f *ftpFarm) serve(settings string) {
	for _, p := range f.servers {
		p.Kill()
	}
	f.servers = nil
	for _, h := range f.Nodes {
		root := "/run/" + h.Name
		conf := fmt.Sprintf("anonymous_enable=YES\nanon_root=%s\nsecure_chroot_dir=%[1]s\n"+
			"seccomp_sandbox=NO\nisolate=NO\nisolate_network=NO\n%s\n", root, settings)
		h.Run("sh", "-c", `mkdir -p -m 755 "$0" && printf %s "$1" > "$0/name" && printf %s "$2" > "$0.conf"`, root, h.Name, conf)
		f.servers = append(f.servers, h.Start("/usr/sbin/vsftpd", root+".conf"))
	}
	time.Sleep(time.Second)
}

func ftpService(address, more string) string {
	reals := `{ address = "10.0.0.11" }, { address = "10.0.0.12" }`
	if strings.HasPrefix(address, "[") {
		reals = `{ address = "fd00:1::11" }, { address = "fd00:1::12" }`
	}
	return fmt.Sprintf("[[virtual]]\naddress = %q\nforward = \"nat\"\nscheduler = \"rr\"\ncheck = { type = \"ftp\", interval = \"1m\" }\n"+
		"real = [%s]\n%s\n", address, reals, more)
}

func (f *ftpFarm) run(file string) {
	f.StartReady(file)
	f.Await("the servers are up", func(s status.Status) bool {
		for _, v := range s.Virtuals {
			for _, r := range v.Reals {
				if r.Weight == 0 {
					return false
				}
			}
		}
		return true
	})
}

// The two kinds of clients. With PASV, curl connects to the address in the answer.
const (
	pasv = "--disable-epsv"
	epsv = "--epsv"
)

// fetches checks twice whether a client gets the file.
func (f *ftpFarm) fetches(want bool, mode, address string) {
	f.T.Helper()
	for range 2 {
		out, err := f.Client.Try("curl", "-gsS", "-m", "3", "--no-ftp-skip-pasv-ip", mode, "ftp://"+address+"/name")
		if got := err == nil && slices.ContainsFunc(f.Nodes, func(h *lab.Host) bool { return h.Name == out }); got != want {
			f.T.Fatalf("curl %s %s: %q, %v; want success: %v", mode, address, out, err, want)
		}
	}
}

func (f *ftpFarm) look(more ...string) diagnosis {
	f.T.Helper()
	return examineDirector(f.Director, more...)
}

// TestFTP: a director that may load modules needs nothing else for passive FTP through nat.
func TestFTP(t *testing.T) {
	f := newFTPFarm(t)
	f.serve("listen=NO\nlisten_ipv6=YES")
	f.run(ftpService(farm.VIP4+":21", "") + ftpService("["+farm.VIP6+"]:21", ""))
	f.fetches(true, pasv, farm.VIP4)
	f.fetches(true, epsv, farm.VIP4)
	f.fetches(true, epsv, "["+farm.VIP6+"]")
	f.look().has("the module is loaded")
}

// TestFTPPersistent: servers that announce the VIP work without the module, so neither the director nor
// the doctor loads it. For servers that announce their own address, the doctor does, also for the next boot.
func TestFTPPersistent(t *testing.T) {
	f := newFTPFarm(t)
	const announceVIP = "listen=YES\npasv_address=" + farm.VIP4
	f.serve(announceVIP)
	f.run(ftpService(farm.VIP4+":21", `persistence = "5m"`))
	f.look("--fix").has("the servers announce the VIP")
	f.fetches(true, pasv, farm.VIP4)

	f.serve("listen=YES")
	f.fetches(false, pasv, farm.VIP4)
	f.look().has("the servers announce their own address", "ftp 192.168.0.105:21")
	f.look("--fix").has("fixed")
	f.fetches(true, pasv, farm.VIP4)
	f.fetches(true, epsv, farm.VIP4)
	if list := f.Host.Run("cat", "/etc/modules-load.d/ip_vs_ftp.conf"); list != "ip_vs_ftp\n" {
		t.Errorf("the modules for the next boot: %q", list)
	}

	f.serve(announceVIP)
	f.fetches(false, pasv, farm.VIP4)
	if _, cure := f.look().finding("ftp"); !strings.Contains(cure, "remove pasv_address") {
		t.Errorf("with the module and pasv_address: cure %q", cure)
	}
}

// TestFTPOtherPort follows the doctor's advice for a port that the kernel doesn't know as FTP.
func TestFTPOtherPort(t *testing.T) {
	f := newFTPFarm(t)
	f.serve("listen=YES\nlisten_port=2121")
	const address = farm.VIP4 + ":2121"
	f.run(ftpService(address, ""))
	f.fetches(false, pasv, address)
	f.look().follow("ftp", f.Host) // the module
	f.fetches(false, pasv, address)
	f.look().follow("ftp", f.Host) // connection tracking
	f.fetches(true, pasv, address)
	f.fetches(true, epsv, address)
	f.look().has("cured")
}

// TestFTPDirectRouting: passive FTP needs persistence, and `ipvsd config check` says so.
func TestFTPDirectRouting(t *testing.T) {
	f := &ftpFarm{Farm: farm.New(t, 2)}
	f.SetUpNodes("dr", farm.VIP4)
	f.serve("listen=YES")
	for _, persistence := range []string{"0s", "5m"} {
		f.run(fmt.Sprintf("[[virtual]]\naddress = \"%s:21\"\npersistence = %q\nreal = [{ %s }, { %s }]\n", farm.VIP4, persistence, farm.Real1, farm.Real2))
		works := persistence != "0s"
		f.fetches(works, pasv, farm.VIP4)
		if out, code := farm.TryOn(t, f.Host, "config", "check", "-c", f.Config()); code != 0 || strings.Contains(out, "add persistence") == works {
			t.Errorf("persistence %s: config check: exit %d\n%s", persistence, code, out)
		}
		f.Proc.Kill()
	}
}

// TestFTPDrain: a user who is logged in to a drained server gets no more data connections, even with ip_vs_ftp.
func TestFTPDrain(t *testing.T) {
	f := newFTPFarm(t)
	f.serve("listen=YES")
	f.run(ftpService(farm.VIP4+":21", ""))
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
