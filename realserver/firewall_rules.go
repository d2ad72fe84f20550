package realserver

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// effect is what a firewall rule does for an address.
type effect int

const (
	dropsARPQuestions     effect = iota // incoming ARP requests for the address are dropped
	hidesARPSender                      // outgoing ARP packets from the address are dropped or rewritten
	redirectsPackets                    // incoming packets for the address go to a local socket
	dropsAdvertisements                 // neighbor solicitations for the address get no answer
	dropsOwnSolicitations               // outgoing neighbor solicitations from the address are dropped
)

type rule struct {
	effect effect
	match  netip.Prefix
	text   string
}

// ruleset has the firewall rules that can replace a part of the setup.
type ruleset struct {
	rules     []rule
	setsMarks bool
	unread    string // why rules may be missing
}

// find returns the text of a rule, or "".
func (r ruleset) find(e effect, addr netip.Addr) string {
	for _, one := range r.rules {
		if one.effect == e && one.match.Contains(addr) {
			return one.text
		}
	}
	return ""
}

func (r ruleset) whyNoRule() string {
	return cmp.Or(r.unread, "no firewall rule that redirects them was found")
}

// readFirewall asks the programs that are installed. Those for a back end that the kernel lacks fail.
func (s State) readFirewall() (r ruleset) {
	m := s.ask()
	if m.lacksRoot() {
		return ruleset{unread: "run this command as root to check the firewall's rules"}
	}
	commands := []string{
		"iptables-legacy-save", "iptables-nft-save", "iptables-save", "ip6tables-legacy-save", "ip6tables-nft-save", "ip6tables-save",
		"arptables-nft-save", "nft --stateless list ruleset",
	}
	for _, command := range commands {
		r.read(m, command)
	}
	// Without this condition, the listing would create the table.
	if m.hasLegacyARPTables() {
		if !r.read(m, "arptables-legacy -L -n") && !r.read(m, "arptables -L -n") {
			r.unread = cmp.Or(r.unread, "install arptables to check the firewall's rules")
		}
	}
	return r
}

// read adds the rules that a command lists, and reports whether it succeeded.
func (r *ruleset) read(m machine, command string) bool {
	listing, ok := m.output(command)
	program, _, _ := strings.Cut(command, " ")
	r.parse(strings.TrimSuffix(program, "-save"), listing)
	return ok
}

// parse adds the rules in a listing of iptables, arptables or nft.
func (r *ruleset) parse(program, listing string) {
	quoted := regexp.MustCompile(`"(\\.|[^"\\])*"`)
	hook := "" // or the name of a chain of iptables
	chain := ""
	family, _, _ := strings.Cut(program, "tables") // as nft names it
	localOnly := chainsForLocalAddresses(listing)
	for line := range strings.Lines(withSetElements(listing)) {
		words := strings.Fields(quoted.ReplaceAllString(line, `""`))
		if len(words) < 2 {
			continue
		}
		switch words[0] {
		case "-A", "Chain":
			chain = words[1]
			hook = strings.ToLower(chain)
		case "table":
			family = words[1]
		case "chain":
			chain = words[1]
			hook = ""
		case "type":
			hook = words[min(3, len(words)-1)] // type nat hook prerouting
		}
		text := program + ": " + strings.Join(strings.Fields(line), " ")
		if hook == "prerouting" && redirectsAnyAddress(words) {
			for _, all := range allAddresses[family] {
				r.rules = append(r.rules, rule{redirectsPackets, netip.MustParsePrefix(all), text})
			}
		} else {
			r.add(program, hook, words, text, localOnly[chain] || matchesLocalAddresses(line))
		}
	}
}

var allAddresses = map[string][]string{"ip": {"0.0.0.0/0"}, "ip6": {"::/0"}, "inet": {"0.0.0.0/0", "::/0"}}

// redirectsAnyAddress reports whether a rule redirects by port alone, and keeps the port. Its only use is to accept
// addresses that the machine lacks. A rule that changes the port has another use, and must not hide a lost VIP.
func redirectsAnyAddress(words []string) bool {
	if !slices.Contains(words, "REDIRECT") && !slices.Contains(words, "redirect") {
		return false
	}
	const (
		iptables = `-A PREROUTING -p \w+ -m \w+ --dports? (\S+)(?: -m comment --comment \S+)? -j REDIRECT(?: --to-ports (\S+))?`
		nft      = `\w+ dport (\S+|\{[^}]*\})(?: counter)? redirect(?: to :(\S+))?(?: comment "")?`
	)
	for _, syntax := range []string{iptables, nft} {
		if m := regexp.MustCompile("^" + syntax + "$").FindStringSubmatch(strings.Join(words, " ")); m != nil {
			port, newPort := m[1], m[2]
			return newPort == "" || newPort == port
		}
	}
	return false
}

func (r *ruleset) add(program, hook string, words []string, text string, isLocalOnly bool) {
	line := " " + strings.Join(words, " ") + " "
	has := func(phrases ...string) bool {
		return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(line, " "+phrase+" ") })
	}
	record := func(e effect, options ...string) {
		for _, match := range matchedBy(line, options) {
			r.rules = append(r.rules, rule{e, match, text})
		}
	}
	isARP := strings.HasPrefix(program, "arptables") || has("arp")
	drops := has("-j DROP", "drop")
	incoming := hook != "output" && hook != "forward"
	outgoing := hook != "input" && hook != "forward"
	if isARP && incoming && drops {
		record(dropsARPQuestions, "-d", "arp daddr ip")
	}
	if isARP && outgoing && (drops || has("--mangle-ip-s", "arp saddr ip set")) {
		record(hidesARPSender, "-s", "arp saddr ip")
	}
	solicits := has("--icmpv6-type 135", "nd-neighbor-solicit", "nd-neighbor-solicit,")
	advertises := has("--icmpv6-type 136", "nd-neighbor-advert", "nd-neighbor-advert,")
	if solicits && incoming && drops {
		record(dropsAdvertisements, "icmpv6 taddr") // their destination is a multicast group
	}
	if advertises && outgoing && drops {
		record(dropsAdvertisements, "-s", "ip6 saddr", "icmpv6 taddr")
	}
	if solicits && outgoing && drops {
		record(dropsOwnSolicitations, "-s", "ip6 saddr")
	}
	if incoming && !isLocalOnly && has("-j REDIRECT", "-j DNAT", "-j TPROXY", "redirect", "dnat", "tproxy") {
		record(redirectsPackets, "-d", "ip daddr", "ip6 daddr")
	}
	r.setsMarks = r.setsMarks || has("-j MARK", "-j CONNMARK", "mark set")
}

// matchedBy returns the addresses after one of the options in a rule, unless the match is negated.
func matchedBy(line string, options []string) (list []netip.Prefix) {
	for _, option := range options {
		before, after, _ := strings.Cut(line, " "+option+" ")
		if strings.HasSuffix(before, "!") {
			continue
		}
		end := " "
		if strings.HasPrefix(after, "{") {
			end = "}"
		}
		values, _, _ := strings.Cut(after, end)
		for word := range strings.FieldsSeq(strings.ReplaceAll(values, ",", " ")) {
			if addr, err := netip.ParseAddr(word); err == nil {
				list = append(list, netip.PrefixFrom(addr, addr.BitLen()))
			} else if prefix, err := netip.ParsePrefix(word); err == nil && prefix.Bits() > 0 {
				list = append(list, prefix)
			}
		}
	}
	return list
}

// withSetElements replaces the names of sets in a listing of nft by their elements.
func withSetElements(listing string) string {
	definition := regexp.MustCompile(`set (\S+) \{[^{}]*elements = (\{[^}]*\})`)
	tables := strings.SplitAfter(listing, "\n}\n")
	for i, table := range tables {
		for _, set := range definition.FindAllStringSubmatch(table, -1) {
			tables[i] = strings.ReplaceAll(tables[i], "@"+set[1]+" ", strings.Join(strings.Fields(set[2]), " ")+" ")
		}
	}
	return strings.Join(tables, "")
}
