package config

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// RealNames has the names of real servers, by their address as the file writes it. Port 0 stands for
// all ports. A name is only another word for these addresses: no stored state depends on it.
type RealNames map[netip.AddrPort]string

// Of returns the name of a real server, or "".
func (n RealNames) Of(real netip.AddrPort) string {
	if name, ok := n[real]; ok {
		return name
	}
	return n[netip.AddrPortFrom(real.Addr(), 0)]
}

// Label returns a real server's name and address, for use in a sentence.
func (n RealNames) Label(real netip.AddrPort) string { return RealLabel(n.Of(real), real.String()) }

// RealLabel returns "web1 (192.0.2.11:80)", or the address alone if there is no name.
func RealLabel(name, address string) string {
	if name == "" {
		return WithoutZeroPort(address)
	}
	return name + " (" + WithoutZeroPort(address) + ")"
}

// Find returns the addresses that NAME or NAME:PORT stands for, in order. Port 0 stands for all ports.
func (n RealNames) Find(text string) []netip.AddrPort {
	name, port := splitName(text)
	var found []netip.AddrPort
	for addr, its := range n {
		switch {
		case its != name:
		case port == 0 || port == addr.Port():
			found = append(found, addr)
		case addr.Port() == 0:
			found = append(found, netip.AddrPortFrom(addr.Addr(), port))
		}
	}
	slices.SortFunc(found, netip.AddrPort.Compare)
	return slices.Compact(found)
}

// splitName splits NAME:PORT. Any other text is a name with port 0.
func splitName(text string) (name string, port uint16) {
	name, digits, _ := strings.Cut(text, ":")
	if n, err := strconv.ParseUint(digits, 10, 16); err == nil && n > 0 {
		return name, uint16(n)
	}
	return text, 0
}

// maxRealName is the length of a name in DNS, so that a host name can be the name.
const maxRealName = 253

// InvalidRealName says why a text can't be the name of a real server, or returns "".
func InvalidRealName(name string) string {
	foreign := func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("._-", c)
	}
	_, _, isAddress := ParseReal(name)
	switch {
	case name == "":
		return "empty; write a name such as \"web1\", or leave it out"
	case len(name) > maxRealName:
		return fmt.Sprintf("longer than %d bytes; write a shorter one", maxRealName)
	case isAddress || strings.Trim(name, "0123456789.") == "":
		return fmt.Sprintf("commands would take %q for an address; write a name such as \"web1\"", name)
	case strings.ContainsFunc(name, foreign) || strings.ContainsAny(name[:1], "._-"):
		return fmt.Sprintf("%q can't be the name of a real server; write letters, digits and . _ -, with a letter or digit first", name)
	}
	return ""
}

// namedReal is a real server with a name in the file.
type namedReal struct {
	name string
	addr netip.AddrPort // port 0: all ports
	line int
}

// readRealNames collects the names of the real servers. A real server has one name, and a name
// belongs to one machine, so that a command never takes out more than the operator expects.
func readRealNames(r *diagnostics, virtuals []rawVirtual) RealNames {
	names := RealNames{}
	byName, byAddr := map[string][]namedReal{}, map[netip.Addr][]namedReal{}
	for _, v := range virtuals {
		for i := range v.Reals {
			raw := &v.Reals[i]
			real, ok := readRealName(r, raw)
			if !ok || names[real.addr] == real.name {
				continue
			}
			ip := real.addr.Addr()
			if problem := real.conflict(r, slices.Concat(byName[real.name], byAddr[ip])); problem != "" {
				r.keyErrorf(raw, "name", "%s", problem)
				continue
			}
			names[real.addr] = real.name
			byName[real.name], byAddr[ip] = append(byName[real.name], real), append(byAddr[ip], real)
		}
	}
	return names
}

// readRealName returns false if the real server has no valid name or no valid address.
func readRealName(r *diagnostics, raw *rawReal) (namedReal, bool) {
	if raw.Name == nil || r.isInvalid(raw, "name") {
		return namedReal{}, false
	}
	if problem := InvalidRealName(*raw.Name); problem != "" {
		r.keyErrorf(raw, "name", "%s", problem)
		return namedReal{}, false
	}
	addr, port, problem := parseAddress(valueOr(raw.Address, ""))
	port = valueOr(raw.Port, max(port, 0))
	real := namedReal{*raw.Name, netip.AddrPortFrom(addr, uint16(port)), raw.lineOf("name")}
	return real, problem == "" && !r.isInvalid(raw, "address")
}

// conflict says why a name doesn't go with the others, or returns "".
func (n namedReal) conflict(r *diagnostics, others []namedReal) string {
	for _, other := range others {
		mine, theirs := n.addr.Addr(), other.addr.Addr()
		sharePort := n.addr == other.addr || n.addr.Port() == 0 || other.addr.Port() == 0
		switch {
		case n.name == other.name && mine != theirs && mine.Is4() == theirs.Is4():
			return fmt.Sprintf("%q is already the name of %s in %s; give each machine its own", n.name, theirs, r.at(other.line))
		case n.name != other.name && mine == theirs && sharePort:
			return fmt.Sprintf("%s already has the name %q in %s; write the same name, or give the two addresses different ports",
				mine, other.name, r.at(other.line))
		}
	}
	return ""
}

// diffRealNames describes the names that a reload adds, changes and removes.
func diffRealNames(before, after RealNames) []string {
	addrs := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	var out []string
	for _, addr := range slices.Compact(addrs) {
		if before[addr] != after[addr] {
			out = append(out, fmt.Sprintf("real %s: name %q -> %q", RealText(addr), before[addr], after[addr]))
		}
	}
	return out
}

// RealText is the reverse of ParseReal: it leaves port 0 out.
func RealText(real netip.AddrPort) string {
	if real.Port() == 0 {
		return real.Addr().String()
	}
	return real.String()
}
