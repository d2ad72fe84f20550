package realserver

import (
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// addsAddress matches a line of networkd or ifupdown that gives an interface an address.
const addsAddress = `^\s*(Address\s*=|address\s|(pre-|post-)?up\s.*(ip(\s+-[46])?\s+a\w*\s+(ad*|r\w*)|ifconfig)\s)`

// entry is a line that matches addsAddress.
type entry struct {
	file, line string
	stanza     string // the interface of its stanza; "" in a file of networkd
}

// AddressesAtBoot returns the addresses that ifupdown or systemd-networkd adds at a boot, each with a file that has it.
func AddressesAtBoot() map[netip.Addr]string { return operatorEntries("/") }

// operatorEntries returns the addresses in the operator's network configuration, each with a file that has it.
// The entries of netplan are in the files that it generates for networkd.
func operatorEntries(root string) map[netip.Addr]string {
	var patterns []string
	if runsIfupdown(root) {
		patterns = append(patterns, "/etc/network/interfaces")
	}
	if runsNetworkd(root) {
		for _, folder := range []string{"/etc/systemd/network/", "/run/systemd/network/"} {
			patterns = append(patterns, folder+"*.network", folder+"*.network.d/*.conf")
		}
	}
	var found []entry
	started := map[string]bool{"": true} // the interfaces that ifupdown starts by itself
	adds := regexp.MustCompile(addsAddress)
	for i := 0; i < len(patterns); i++ { // source lines add patterns
		names, _ := filepath.Glob(filepath.Join(root, patterns[i]))
		for _, full := range names {
			data, err := os.ReadFile(full)
			if err != nil || strings.HasPrefix(string(data), header) {
				continue
			}
			name := filepath.Join("/", strings.TrimPrefix(full, filepath.Clean(root)))
			stanza := ""
			for line := range strings.Lines(strings.ReplaceAll(string(data), "\\\n", "")) {
				switch words := strings.Fields(line); {
				case adds.MatchString(line):
					found = append(found, entry{file: name, stanza: stanza, line: line})
				case len(words) < 2:
				case words[0] == "source" || words[0] == "source-directory":
					patterns = with(patterns, sourcedPattern(name, words))
				case words[0] == "iface":
					stanza = words[1]
				case words[0] == "auto" || strings.HasPrefix(words[0], "allow-"):
					for _, link := range words[1:] {
						started[link] = true
					}
				}
			}
		}
	}
	return addressesOf(slices.DeleteFunc(found, func(e entry) bool { return !started[e.stanza] }))
}

// addressesOf returns the addresses in the entries, each with a file that has it.
func addressesOf(entries []entry) map[netip.Addr]string {
	files := make(map[netip.Addr]string)
	for _, e := range entries {
		for _, word := range strings.FieldsFunc(e.line, func(r rune) bool { return strings.ContainsRune(" \t\r\n=/;\"'", r) }) {
			if addr, err := netip.ParseAddr(word); err == nil {
				files[addr] = e.file
			}
		}
	}
	return files
}

// sourcedPattern returns the pattern of the files that a source line of ifupdown includes.
func sourcedPattern(file string, words []string) string {
	pattern := words[1]
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(filepath.Dir(file), pattern)
	}
	if words[0] == "source-directory" {
		return filepath.Join(pattern, "*")
	}
	return pattern
}

// withShared returns a record that also lists the VIPs that the operator's entries added. When such an entry is deleted,
// only ipvsd keeps the VIP, so teardown must remove it.
func (r Record) withShared(have State, entries map[netip.Addr]string) Record {
	for _, a := range desiredFor(r.Goal, have).Addrs {
		if entries[a.Prefix.Addr()] == "" || indexAddr(r.Addresses, a) >= 0 {
			continue
		}
		if !matches(ownLabel, a.Label) {
			a.Label = ""
		}
		r.Addresses = with(r.Addresses, a)
	}
	return r
}
