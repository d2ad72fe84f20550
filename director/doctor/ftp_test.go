package doctor

import (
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
