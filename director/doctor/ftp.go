package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"net/textproto"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/table"
)

// ftpModule reads the answers to PASV and EPSV that pass the director by nat. It replaces the
// real server's address in them with the VIP, and forwards the data connection to the address
// that it replaced. So it breaks servers that announce the VIP themselves.
const ftpModule = "ip_vs_ftp"

// announced is the address in a real server's answer to PASV.
type announced int

const (
	announcesUnknown announced = iota
	announcesItself            // the default of FTP servers
	announcesOther             // the VIP, or an address that leads to it
)

// ftpFacts is what decides whether passive FTP works through nat.
type ftpFacts struct {
	services  []config.FTPService // those with nat
	ports     []uint16            // on which ftpModule works; none: it is not loaded
	announces map[table.ServiceKey]announced
	closed    []config.FTPService // those, with any method, on whose VIP the firewall closes high ports
}

// ftp reads the ports of the module, and asks the real servers what they announce.
func (s Sources) ftp(ctx context.Context, f *Facts) {
	all := f.config().FTPServices()
	f.ftp.closed = slices.DeleteFunc(slices.Clone(all), highPortIsOpen)
	services := slices.DeleteFunc(all, func(v config.FTPService) bool { return !v.NAT })
	if len(services) == 0 {
		return
	}
	apps, err := os.ReadFile(filepath.Join(s.Proc, "thread-self/net/ip_vs_app"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // it appears with ip_vs
		f.unknown("the ports of "+ftpModule, err, "ftp", "ftp-address")
		return
	}
	f.ftp.services, f.ftp.ports, f.ftp.announces = services, ftpPorts(string(apps)), map[table.ServiceKey]announced{}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, v := range services {
		for _, r := range v.Reals {
			if key := v.Service.ServiceKey; f.ftp.announces[key] == announcesUnknown {
				f.ftp.announces[key] = askPassiveAddress(ctx, r, v.Control.Port())
			}
		}
	}
}

// highPortIsOpen reports whether the firewall accepts an arbitrary high port of the VIP, or can't be read.
func highPortIsOpen(s config.FTPService) bool {
	if len(s.Marked) > 0 {
		return true // the file names its data ports, so the check of the firewall tries them
	}
	data := s.Virtual
	data.Service.Addr = netip.AddrPortFrom(data.Service.Addr.Addr(), 65000)
	report, _ := firewall.Inspect(&config.Config{Virtuals: []config.Virtual{data}}, false) // readFirewall reports the error
	return !slices.ContainsFunc(report.Problems, func(p firewall.Problem) bool { return p.Kind == firewall.Closed })
}

// ftpDataPorts notes a firewall that may drop data connections. Only the real servers know their ports.
func ftpDataPorts(f *Facts) (out []Finding) {
	for _, s := range f.ftp.closed {
		out = append(out, Finding{
			Object: s.Name,
			Reason: "the firewall closes high ports of the VIP: passive FTP works only if those of its data connections are open",
			Fix: fmt.Sprintf("give the FTP servers a port range (vsftpd: pasv_min_port, pasv_max_port) and open it, "+
				"as with `ufw allow proto tcp to %s port 50000:50999`", s.Control.Addr()),
		})
	}
	return out
}

// ftpPorts parses /proc/net/ip_vs_app.
func ftpPorts(apps string) (ports []uint16) {
	for line := range strings.Lines(apps) {
		var port uint16
		var users int
		if _, err := fmt.Sscanf(line, "TCP %d %d ftp", &port, &users); err == nil {
			ports = append(ports, port)
		}
	}
	return ports
}

var passiveAddress = regexp.MustCompile(`((?:\d+,){3}\d+),\d+,\d+`)

// askPassiveAddress logs in and sends PASV, if the real server's health check logs in anonymously
// and without TLS. It reads no password file: the doctor runs as root, and the director's user
// may be able to change the file's name in the configuration. port is for a real server that has none.
func askPassiveAddress(ctx context.Context, r config.Real, port uint16) announced {
	anonymous := func(s checker.Spec) bool {
		return s.Type == checker.FTP && s.PasswordFile == "" && !s.TLS && !s.StartTLS
	}
	if r.Forward != table.NAT || !r.Addr.Addr().Is4() || !r.AnyCheck(anonymous) {
		return announcesUnknown
	}
	const limit = time.Second // for connecting, and again for the dialog
	server := netip.AddrPortFrom(r.Addr.Addr(), cmp.Or(r.Addr.Port(), port))
	conn, err := (&net.Dialer{Timeout: limit}).DialContext(ctx, "tcp", server.String())
	if err != nil {
		return announcesUnknown
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(limit)) // fails only if conn is closed
	text := textproto.NewConn(conn)
	text.R.Reset(io.LimitReader(conn, 64<<10))
	code, answer, _ := text.ReadResponse(0) // after an error, the code is 0
	send := func(command string) {
		_ = text.PrintfLine("%s", command) // the answer is missing then
		code, answer, _ = text.ReadResponse(0)
	}
	if code == 220 {
		send("USER anonymous")
	}
	if code == 331 {
		send("PASS ipvsd@")
	}
	if code == 230 {
		send("PASV")
	}
	defer send("QUIT")
	switch m := passiveAddress.FindStringSubmatch(answer); {
	case code != 227 || m == nil:
		return announcesUnknown
	case strings.ReplaceAll(m[1], ",", ".") == r.Addr.Addr().String():
		return announcesItself
	}
	return announcesOther
}

func encrypted(s config.FTPService) bool {
	return slices.ContainsFunc(s.Reals, func(r config.Real) bool {
		return r.AnyCheck(func(c checker.Spec) bool { return c.Type == checker.FTP && (c.TLS || c.StartTLS) })
	})
}

func announceVIP(vip netip.Addr) string {
	return fmt.Sprintf("let the FTP servers announce %s (vsftpd: pasv_address=%[1]s)", vip)
}

// passiveFTP reports the virtual services with nat whose data connections fail.
func passiveFTP(f *Facts) (out []Finding) {
	for _, s := range f.ftp.services {
		vip, port, announces := s.Control.Addr(), s.Control.Port(), f.ftp.announces[s.Service.ServiceKey]
		helped := slices.Contains(f.ftp.ports, port)
		marked := len(s.Marked) > 0
		var x Finding
		switch {
		case marked && !s.Persistent(): // the file has a warning
			continue
		case marked && !helped && announces == announcesItself:
			x.Reason = "PASV fails: clients get the real server's own address for their data connections"
			x.Fix = announceVIP(vip)
		case encrypted(s) && s.Persistent():
			continue
		case encrypted(s):
			x.Reason = "passive FTP fails: with TLS, " + ftpModule + " can't read the ports of the data connections"
			x.Fix = `use port 21, or port 0 for all ports, with persistence = "5m"`
			if vip.Is4() {
				x.Fix += ", and " + announceVIP(vip)
			}
		case helped && announces == announcesOther:
			x.Reason = "PASV fails: the real servers announce an address that is not their own, and " +
				ftpModule + " sends the data connections there"
			x.Fix = "let the FTP servers announce their own address (vsftpd: remove pasv_address)"
		case helped && s.Service.Addr.Port() != config.FTPPort && f.PID != 0 && f.Sysctls["net/netfilter/nf_conntrack_count"] == "0":
			x.Reason = "passive FTP fails: " + ftpModule + " needs connection tracking, which the kernel turns on by itself only for port 21 without fwmark"
			x.Fix = trackConnections(vip)
		case helped:
			continue
		case !s.Persistent():
			x = f.loadFTPModule(s, "passive FTP fails: without the module "+ftpModule+" on this port, data connections reach no real server")
		case announces == announcesItself:
			x = f.loadFTPModule(s, "PASV fails: without the module "+ftpModule+", clients get the real server's own address for their data connections")
		default:
			continue // see ftpAddress
		}
		x.Object = s.Name
		out = append(out, x)
	}
	return out
}

// trackConnections returns a firewall rule without a target. It only turns connection tracking on.
func trackConnections(vip netip.Addr) string {
	if vip.Is6() {
		return "ip6tables -A INPUT -m conntrack --ctstate NEW"
	}
	return "iptables -A INPUT -m conntrack --ctstate NEW"
}

// loadFTPModule returns a finding whose cure makes the module work on the port of a service.
func (f *Facts) loadFTPModule(s config.FTPService, reason string) Finding {
	load := Action{Op: keepModule, Name: ftpModule}
	x := Finding{Reason: reason, Fix: load.String()}
	var harmed []string
	for _, v := range f.Config.FTPWithoutModule() {
		if f.ftp.announces[v.Service.ServiceKey] != announcesItself && !slices.Contains(f.ftp.ports, config.FTPPort) {
			harmed = append(harmed, v.Name)
		}
	}
	if len(harmed) > 0 {
		x.Reason += fmt.Sprintf("; if %s carries FTP, first let its servers announce their own address "+
			"(vsftpd: remove pasv_address)", joinNames(harmed))
	}
	ports := append([]uint16{config.FTPPort}, f.ftp.ports...)
	for _, other := range f.ftp.services {
		ports = append(ports, other.Control.Port())
	}
	slices.Sort(ports)
	switch ports = slices.Compact(ports); {
	case s.Control.Port() != config.FTPPort || len(f.ftp.ports) > 0:
		list := strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", ",")
		x.Fix = fmt.Sprintf("echo 'options %s ports=%s' >> /etc/modprobe.d/%[1]s.conf\n", ftpModule, list)
		if len(f.ftp.ports) > 0 {
			x.Reason += "; the module can be removed only while no FTP connection uses it"
			x.Fix += "rmmod " + ftpModule + "\n"
		}
		x.Fix += load.String()
	case len(harmed) == 0:
		x.Actions = []Action{load}
	}
	return x
}

// ftpAddress notes the virtual services whose PASV depends on an answer that the doctor couldn't ask for.
func ftpAddress(f *Facts) (out []Finding) {
	for _, s := range f.ftp.services {
		vip := s.Control.Addr()
		if !s.Persistent() || !vip.Is4() || f.ftp.announces[s.Service.ServiceKey] != announcesUnknown {
			continue
		}
		x := Finding{Object: s.Name, Fix: announceVIP(vip)}
		switch {
		case encrypted(s):
			x.Reason = "with TLS, PASV works only if the real servers announce the VIP"
		case slices.Contains(f.ftp.ports, config.FTPPort):
			continue
		default:
			x.Reason = "PASV works only if the real servers announce the VIP (vsftpd: pasv_address), or with the module " + ftpModule +
				", but not with both; if they announce their own address, as they do by default, load the module"
			x.Fix = Action{Op: keepModule, Name: ftpModule}.String()
		}
		out = append(out, x)
	}
	return out
}
