package realserver

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// hasOnlyPortRules reports whether the rules that redirect some ports of the VIP leave others to a lost address.
// arp_ignore shows that the machine was prepared for that address, unless the rules name the ports of all its servers.
func (d *diagnosis) hasOnlyPortRules() bool {
	isPrepared := slices.ContainsFunc(d.facingCards(), func(card string) bool { return d.have.effective(card, "arp_ignore") > 0 })
	rules := filter(d.firewall().rules, func(r rule) bool { return r.effect == redirectsPackets && r.match.Contains(d.vip.Addr) })
	if !isPrepared || len(rules) == 0 || slices.ContainsFunc(rules, rule.standsForAddress) {
		return false
	}
	servers := filter(serving(d.sockets, d.vip.Addr), Socket.isService)
	lacksRule := func(s Socket) bool { return !slices.ContainsFunc(rules, func(r rule) bool { return r.names(s) }) }
	return len(servers) == 0 || slices.ContainsFunc(servers, lacksRule)
}

// standsForAddress reports whether a redirect is for any address (see redirectsAnyAddress), or has no list of ports.
func (r rule) standsForAddress() bool {
	return r.match.Bits() == 0 || !regexp.MustCompile(`[^!] (--dports?|dport) [^!]`).MatchString(r.text)
}

// names reports whether a redirect has the socket's port, as the old or the new one.
func (r rule) names(s Socket) bool {
	port := regexp.MustCompile(fmt.Sprintf(`[ ,:]%d([ ,]|$)`, s.Addr.Port()))
	return strings.Contains(r.text, s.Protocol) && (port.MatchString(r.text) || r.hasRangeWith(s.Addr.Port()))
}

// hasRangeWith reports whether a port is in a range of destination ports, such as 80:90 of iptables or 80-90 of nft.
func (r rule) hasRangeWith(port uint16) bool {
	ports := regexp.MustCompile(`dports? [-:,{ \d]+`).FindString(r.text)
	return slices.ContainsFunc(regexp.MustCompile(`(\d+)[:-](\d+)`).FindAllStringSubmatch(ports, -1), func(ends []string) bool {
		first, _ := strconv.Atoi(ends[1])
		last, _ := strconv.Atoi(ends[2])
		return first <= int(port) && int(port) <= last
	})
}

// matchesLocalAddresses reports whether a rule, like Docker's, gets only packets for addresses that the machine has.
// Such a rule can't replace a lost VIP.
func matchesLocalAddresses(rule string) bool {
	if strings.Contains(rule, "! --dst-type LOCAL") {
		return false
	}
	return strings.Contains(rule, "--dst-type LOCAL") || strings.Contains(rule, "fib daddr type local")
}

// chainsForLocalAddresses returns the chains that such rules jump to, and all chains below them.
func chainsForLocalAddresses(listing string) map[string]bool {
	isJump := func(word string) bool { return word == "-j" || word == "-g" || word == "jump" || word == "goto" }
	jumps := map[string][]string{}
	var pending []string
	chain := ""
	for line := range strings.Lines(listing) {
		words := strings.Fields(line)
		if len(words) > 1 && (words[0] == "-A" || words[0] == "chain") {
			chain = words[1]
		}
		for i := 1; i < len(words); i++ {
			if !isJump(words[i-1]) {
				continue
			}
			jumps[chain] = append(jumps[chain], words[i])
			if matchesLocalAddresses(line) {
				pending = append(pending, words[i])
			}
		}
	}
	chains := map[string]bool{}
	for i := 0; i < len(pending); i++ {
		if name := pending[i]; !chains[name] {
			chains[name] = true
			pending = append(pending, jumps[name]...)
		}
	}
	return chains
}
