package config

import (
	"net/netip"
	"slices"
	"strings"
)

// This file has the words for people. A firewall mark and the port 0 stay in the values that programs read.

// maxShownPorts keeps a list of ports within a line.
const maxShownPorts = 6

// PortList joins the MarkedTexts of a virtual service into a text such as "192.0.2.10:80,443/tcp,udp".
// It returns "" for none.
func PortList(texts []string) string {
	if len(texts) == 0 {
		return ""
	}
	var hosts, ports, protocols []string
	for _, text := range texts {
		host, rest, _ := strings.CutLast(text, ":")
		port, protocol, _ := strings.Cut(rest, "/")
		hosts, ports, protocols = append(hosts, host), append(ports, port), append(protocols, protocol)
	}
	host := hosts[0]
	if last := hosts[len(hosts)-1]; last != host { // the addresses are consecutive, and have the same ports
		host = strings.TrimSuffix(host, "]") + "-" + strings.TrimPrefix(last, "[")
	}
	if ports = unique(ports); len(ports) > maxShownPorts {
		ports = append(ports[:maxShownPorts], "...")
	}
	slices.Sort(protocols)
	return host + ":" + strings.Join(ports, ",") + "/" + strings.Join(slices.Compact(protocols), ",")
}

// VirtualLabel returns the name of a virtual service, or the PortList if the name is only made of its firewall mark.
func VirtualLabel(name string, markedTexts []string) string {
	if len(markedTexts) > 0 && isNameOfMark(name) {
		return PortList(markedTexts)
	}
	return name
}

// isNameOfMark recognizes the name that a firewall mark gets if the file gives none, such as "fwmark-118/ipv4".
func isNameOfMark(name string) bool {
	return strings.HasPrefix(name, "fwmark-") && strings.Contains(name, "/ipv")
}

// Label returns the VirtualLabel, for use in a sentence.
func (v *Virtual) Label() string {
	if !isNameOfMark(v.Name) {
		return v.Name
	}
	return VirtualLabel(v.Name, v.MarkedTexts())
}

// Where returns the addresses and ports of the virtual service, or its firewall mark if the file names none.
func (v *Virtual) Where() string {
	if len(v.Marked) > 0 {
		return PortList(v.MarkedTexts())
	}
	return v.Service.ServiceKey.String()
}

// WithoutZeroPort is like RealText for the address of a real server in the status.
func WithoutZeroPort(address string) string {
	if real, err := netip.ParseAddrPort(address); err == nil {
		return RealText(real)
	}
	return address
}
