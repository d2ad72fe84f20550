package config

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
)

// noPort is the port of an address that is written without one.
const noPort = -1

// parseAddress parses "ip", "ip:port", "[ip6]" or "[ip6]:port". problem says
// what is wrong with s, or is "". Names are not resolved, because load
// balancing must not depend on DNS.
func parseAddress(s string) (addr netip.Addr, port int, problem string) {
	host, portText, hasPort := splitPort(s)
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return addr, noPort, addressProblem(s, host)
	}
	addr = addr.Unmap()
	if p := InvalidHost(addr); p != "" {
		return addr, noPort, fmt.Sprintf("%q %s", s, p)
	}
	if !hasPort {
		return addr, noPort, ""
	}
	port, err = strconv.Atoi(portText)
	if err != nil || port < 0 || port > 65535 || strings.Trim(portText, "0123456789") != "" {
		return addr, noPort, fmt.Sprintf("%q: the port %q is not a number from 1 to 65535", s, portText)
	}
	return addr, port, ""
}

// splitPort splits an address into host and port. More than one colon without
// brackets means an IPv6 address without a port.
func splitPort(s string) (host, port string, hasPort bool) {
	if rest, ok := strings.CutPrefix(s, "["); ok {
		if host, after, ok := strings.Cut(rest, "]"); ok {
			if port, ok := strings.CutPrefix(after, ":"); ok {
				return host, port, true
			}
			return host + after, "", false
		}
	}
	if strings.Count(s, ":") == 1 {
		return strings.Cut(s, ":")
	}
	return s, "", false
}

// addressProblem describes an invalid address and suggests what was probably
// meant.
func addressProblem(s, host string) string {
	switch meant := plainAddressOf(s); {
	case s == "":
		return `empty; write an address such as "192.0.2.10:80" or "[2001:db8::10]:80"`
	case meant != "":
		return fmt.Sprintf("%+q is not written as an address; write %q", s, meant)
	case host == "" || host == "*":
		return fmt.Sprintf("%q: the address before the : is missing; IPVS needs a single one, such as \"192.0.2.10:80\"", s)
	case countAddresses(s) > 1 && !strings.Contains(s, "-"):
		return fmt.Sprintf("%q has several addresses; write each separately", s)
	case strings.Contains(s, "->"), isRange(host):
		return fmt.Sprintf("%q is a range; write each address separately", s)
	case strings.Contains(s, "/"):
		return fmt.Sprintf("%q has more than an address; write the address only, without the /", s)
	case strings.Trim(s, "0123456789") == "":
		return fmt.Sprintf("%q is a number, not an address; for a firewall mark write fwmark = %s and family = \"ipv4\" or \"ipv6\" instead", s, host)
	case strings.Contains(host, ":"):
		return fmt.Sprintf("%q is not an IPv6 address; with a port it is written in brackets: \"[2001:db8::10]:80\"", s)
	case strings.Trim(host, "0123456789.") == "":
		return fmt.Sprintf("%q is not an IPv4 address; that is four numbers from 0 to 255 without leading zeros", s)
	case strings.ContainsFunc(host, func(c rune) bool { return !unicode.IsLetter(c) && !strings.ContainsRune("0123456789.-_", c) }):
		return fmt.Sprintf("%+q is not an address; write it like \"192.0.2.10\"", s)
	}
	return fmt.Sprintf("%q is a name, and names are not resolved; write the address, such as %q",
		s, "192.0.2.10"+strings.TrimPrefix(s, host))
}

// plainAddressOf returns the address that s stands for if s has a space before the port, unseen or full-width characters,
// no brackets or the form of a URL. Otherwise it returns "".
func plainAddressOf(s string) string {
	scheme, rest, isURL := strings.Cut(s, "://")
	if isURL {
		s = strings.TrimSuffix(rest, "/")
	}
	fields := strings.Fields(strings.Map(func(c rune) rune {
		if hasNoWidth(c) {
			return -1
		}
		return narrow(c)
	}, s))
	joined := strings.Join(fields, "")
	if len(fields) == 2 && !strings.HasSuffix(fields[0], ":") && !strings.HasPrefix(fields[1], ":") {
		joined = net.JoinHostPort(strings.Trim(fields[0], "[]"), fields[1])
	} else if len(fields) > 3 || len(fields) == 3 && fields[1] != ":" {
		return ""
	}
	if _, _, hasPort := splitPort(joined); isURL && !hasPort && strings.EqualFold(scheme, "https") {
		joined = net.JoinHostPort(strings.Trim(joined, "[]"), "443")
	}
	if a, err := netip.ParseAddr(joined); err == nil {
		return a.String()
	} else if a, err := netip.ParseAddrPort(joined); err == nil {
		return a.String()
	}
	return withBrackets(joined)
}

// withBrackets returns "[2001:db8::10]:80" for "2001:db8::10:80", or "" if s can't be an IPv6 address and a port.
func withBrackets(s string) string {
	if host, port, ok := strings.CutLast(s, ":"); ok {
		if a, err := netip.ParseAddrPort("[" + host + "]:" + port); err == nil && a.Port() != 0 {
			return a.String()
		}
	}
	return ""
}

// countAddresses counts the addresses in a text that has spaces, commas or semicolons between them.
func countAddresses(s string) (n int) {
	for part := range strings.FieldsFuncSeq(s, func(c rune) bool { return c == ',' || c == ';' || unicode.IsSpace(c) }) {
		host, _, _ := splitPort(part)
		if _, err := netip.ParseAddr(host); err == nil {
			n++
		}
	}
	return n
}

// InvalidHost says why an address can be neither a virtual service's nor a real
// server's, or returns "".
func InvalidHost(a netip.Addr) string {
	switch {
	case a.Zone() != "":
		return "has a zone, which IPVS doesn't support; write the address without %" + a.Zone()
	case a.IsUnspecified():
		return "means all addresses; write a single one"
	case a.IsMulticast():
		return "is a multicast address; write a unicast one"
	case a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return "is the broadcast address; write a unicast one"
	}
	return ""
}

// plainAddress parses an address without a port. It may have a zone.
func plainAddress(s string) (netip.Addr, string) {
	a, err := netip.ParseAddr(s)
	a = a.Unmap()
	if err == nil {
		if p := InvalidHost(a.WithZone("")); p != "" {
			return a, fmt.Sprintf("%q %s", s, p)
		}
		return a, ""
	}
	host, _, hasPort := splitPort(s)
	switch _, err := netip.ParseAddr(host); {
	case s == "" || strings.Trim(s, "0123456789") == "":
		return a, fmt.Sprintf(`%q is not an address; write it like "192.0.2.10" or "2001:db8::10"`, s)
	case err == nil && hasPort:
		return a, fmt.Sprintf("%q has a port, but this must be an address only; write %q", s, host)
	case err == nil:
		return a, fmt.Sprintf("%q has brackets, which are only needed with a port; write %q", s, host)
	}
	return a, addressProblem(s, s)
}

// listenProblem says what is wrong with a host:port to listen on, or returns
// "".
func listenProblem(s string) string {
	if s == "" {
		return ""
	}
	host, port, ok := splitPort(s)
	n, err := strconv.ParseUint(port, 10, 16)
	switch alone, notPort := strconv.ParseUint(s, 10, 16); {
	case notPort == nil:
		return fmt.Sprintf("%s is only a port; write listen = \"127.0.0.1:%d\", or \":%[2]d\" for all addresses", s, alone)
	case ok && (err != nil || port != strconv.FormatUint(n, 10)):
		return fmt.Sprintf("%q: the port %q is not a number up to 65535; write it like \"127.0.0.1:9117\"", s, port)
	case !ok:
		return fmt.Sprintf("%q is not an address with a port; write it like \"127.0.0.1:9117\", or \"\" to turn it off", s)
	case host == "":
		return ""
	}
	if _, err := netip.ParseAddr(host); err != nil {
		return fmt.Sprintf("%q: %q is not an address, and names are not resolved; write it like \"127.0.0.1:9117\", \"[::1]:9117\" or \":9117\" for all addresses", s, host)
	}
	return ""
}
