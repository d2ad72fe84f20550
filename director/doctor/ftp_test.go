package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

const loadFTP = "modprobe ip_vs_ftp\necho ip_vs_ftp > /etc/modules-load.d/ip_vs_ftp.conf"

// withFTP makes the virtual service one for FTP with nat. ports are those of the module.
func (f *Facts) withFTP(persistence uint32, a announced, ports ...uint16) {
	f.withReal(inside, table.NAT, Route{"eth1", 1500})
	f.set("net/ipv4/ip_forward", "1", "net/ipv4/vs/expire_quiescent_template", "1")
	v := &f.Config.Virtuals[0]
	v.Service.Addr, v.Service.Timeout = netip.AddrPortFrom(vip4, 21), persistence
	v.Reals[0].Check = &checker.Spec{Type: checker.FTP}
	f.ftp = ftpFacts{f.Config.FTPServices(), ports, map[table.ServiceKey]announced{v.Service.ServiceKey: a}, nil}
}

// TestFixSparesOtherFTP: --fix doesn't load the module while another service may work only without it.
func TestFixSparesOtherFTP(t *testing.T) {
	for a, fixable := range map[announced]bool{announcesUnknown: false, announcesOther: false, announcesItself: true} {
		f := healthy()
		f.withFTP(0, announcesUnknown)
		other := f.Config.Virtuals[0]
		other.Name, other.Service.Addr, other.Service.Timeout = "other", netip.AddrPortFrom(vip4.Next(), 21), 300
		f.Config.Virtuals = append(f.Config.Virtuals, other)
		f.ftp.announces[other.Service.ServiceKey] = a
		found := passiveFTP(f)
		if len(found) != 1 || len(found[0].Actions) > 0 != fixable || strings.Contains(found[0].Reason, "if other carries FTP") == fixable {
			t.Errorf("the other service announces %d: %+v", a, found)
		}
	}
}

func TestFTPPorts(t *testing.T) {
	got := ftpPorts("prot port    usecnt name\nTCP  2121    0      ftp              \n" +
		"TCP  21      3      ftp              \nTCP  7       0      echo\n")
	if !slices.Equal(got, []uint16{2121, 21}) {
		t.Errorf("ports %v", got)
	}
}

func TestFTPModuleNeedsConnectionTracking(t *testing.T) {
	const track, addPort = "-m conntrack", "options ip_vs_ftp ports=21,2121"
	for _, c := range []struct {
		name    string
		port    uint16
		module  []uint16
		pid     int
		tracked string
		want    string
	}{
		{"nothing is tracked", 2121, []uint16{2121}, 99, "0", track},
		{"tracking is on", 2121, []uint16{2121}, 99, "7", ""},
		{"no director runs", 2121, []uint16{2121}, 0, "0", ""},
		{"port 21", 21, []uint16{21}, 99, "0", ""},
		{"the module is missing", 2121, nil, 99, "0", addPort},
	} {
		f := healthy()
		f.Config = parseFile(t, fmt.Sprintf(`[[virtual]]
address = "192.0.2.10:%d"
forward = "nat"
check.type = "ftp"
real = ["10.0.0.11"]`, c.port))
		f.PID, f.ftp = c.pid, ftpFacts{services: f.Config.FTPServices(), ports: c.module}
		f.set("net/netfilter/nf_conntrack_count", c.tracked)
		got := ""
		for _, x := range passiveFTP(f) {
			got += x.Fix
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
