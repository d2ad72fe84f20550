package ldirectord

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// address is the result of resolving a host.
type address struct {
	netip.Addr
	odd   string // the unusual numbers that the file has for it, or ""
	named bool   // the file has a host name
}

// remarkOn adds a note, which begins with about, if the file doesn't have the address itself.
func (p *parsed) remarkOn(line int, about string, a address) {
	switch {
	case a.odd != "":
		p.remark(line, "%sldirectord reads %s as the address %s, because numbers may be left out, octal or hexadecimal|; so does the output",
			about, a.odd, a.Addr)
	case a.named:
		p.remark(line, "|%sipvsd needs addresses; the output has the address that this name resolves to now", about)
	}
}

// hostQuery is a name and the family of its address.
type hostQuery struct {
	name string
	v6   bool
}

// lookup resolves each name once, so that it has one address in the whole file.
func (p *parsed) lookup(name string, v6 bool) netip.Addr {
	a, known := p.hosts[hostQuery{name, v6}]
	if !known && !p.noAnswer {
		var err error
		if a, err = p.opts.LookupHost(name, v6); err != nil {
			dns, ok := errors.AsType[*net.DNSError](err)
			a, p.noAnswer = netip.Addr{}, p.loading && ok && dns.IsTimeout
		}
		p.hosts[hostQuery{name, v6}] = a
	}
	return a
}

// resolve resolves a host like getaddrinfo: first as a numeric address in all
// supported forms, then as a name.
func (p *parsed) resolve(host string, v6 bool) (a address, err error) {
	family := map[bool]string{false: "IPv4", true: "IPv6"}[v6]
	inner := host
	if i, j := strings.IndexByte(host, '['), strings.LastIndexByte(host, ']'); i >= 0 && j > i {
		inner = host[i+1 : j]
	}
	ip, err := netip.ParseAddr(inner)
	if quad, ok := aton(inner); ok {
		ip, err = quad, nil
	}
	switch {
	case err == nil && ip.Is6() != v6:
		return a, fmt.Errorf("%s is not an %s address", host, family)
	case err == nil && !v6 && ip.String() != inner:
		return address{Addr: ip, odd: inner}, nil
	case err == nil:
		return address{Addr: ip}, nil
	case strings.Trim(inner, ".") == "":
		return a, fmt.Errorf("there is no host in %q", host)
	case p.loading && p.opts.Host == nil: // only the syntax is checked
		return address{named: true}, nil
	}
	if ip = p.lookup(inner, v6); !ip.IsValid() {
		if p.loading {
			why := map[bool]string{true: ", because the name server doesn't answer"}[p.noAnswer]
			return a, fmt.Errorf("%s can't be resolved to an %s address%s", shorten(inner), family, why)
		}
		return a, fmt.Errorf("this name can't be resolved to an %s address", family)
	}
	return address{Addr: ip, named: true}, nil
}

// aton parses an IPv4 address in the forms of inet_aton: up to four numbers,
// each decimal, 0octal or 0xhexadecimal. The last number fills the remaining
// bytes.
func aton(s string) (netip.Addr, bool) {
	parts := strings.Split(s, ".")
	if len(parts) > 4 {
		return netip.Addr{}, false
	}
	var ip uint32
	for i, part := range parts {
		if strings.Trim(part, "0123456789abcdefABCDEFxX") != "" {
			return netip.Addr{}, false
		}
		base := 10
		switch low := strings.ToLower(part); {
		case strings.HasPrefix(low, "0x"):
			base, part = 16, part[2:]
		case len(part) > 1 && part[0] == '0':
			base = 8
		}
		width := 8
		if i == len(parts)-1 {
			width = 8 * (5 - len(parts))
		}
		n, err := strconv.ParseUint(part, base, width)
		if err != nil {
			return netip.Addr{}, false
		}
		ip = ip<<width&0xffffffff | uint32(n)
	}
	return netip.AddrFrom4([4]byte{byte(ip >> 24), byte(ip >> 16), byte(ip >> 8), byte(ip)}), true
}

// servicePort resolves a port number or a service name. A firewall mark has no
// protocol for the lookup of a name.
func (p *parsed) servicePort(port, protocol string) (uint16, bool) {
	if strings.Trim(port, digits) == "" && port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		return uint16(n), err == nil
	}
	if protocol == "fwm" {
		return 0, false
	}
	return p.opts.LookupPort(port, protocol)
}
