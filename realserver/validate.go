package realserver

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// validate rejects a record with anything that setup does not write. The values are written
// to files that programs read as root at boot, where a line break or a shell metacharacter
// could inject a command.
func (r Record) validate() error {
	// A later version may add fields, which this one ignores.
	if r.Version < recordVersion {
		return errors.New("it has no valid version")
	}
	if err := r.Goal.validate(); err != nil {
		return err
	}
	for _, s := range r.Sysctls {
		if !matches(writtenSysctl, string(s.Key)) || path.Clean(string(s.Key)) != string(s.Key) {
			return fmt.Errorf("%q is not a sysctl that setup changes", s.Key)
		}
		for _, value := range []string{s.Before, s.Set} {
			if !matches(integer, value) {
				return fmt.Errorf("%q is not a valid value for %s", value, s.Key)
			}
		}
	}
	for _, link := range r.Links {
		if !holdsVIPs(link) {
			return fmt.Errorf("%q is not an interface that setup uses", link)
		}
	}
	for _, a := range r.Addresses {
		if _, err := parseVIP(a.Prefix.Addr().String()); err != nil || !a.Prefix.IsSingleIP() || !holdsVIPs(a.Link) ||
			a.Label != "" && !matches(ownLabel, a.Label) {
			return fmt.Errorf("%s on %q with label %q is not an address that setup adds", a.Prefix, a.Link, a.Label)
		}
	}
	if !slices.Contains([]string{"", Networkd, Ifupdown, Unit}, r.Persist) {
		return fmt.Errorf("%q is not a valid persistence method", r.Persist)
	}
	for _, name := range r.Files {
		if !writtenFile(name) {
			return fmt.Errorf("%q is not a file that setup writes", name)
		}
	}
	return nil
}

// validate applies the same rules as the command's flags.
func (g Goal) validate() error {
	for _, vip := range g.VIPs {
		same, err := Options{VIPs: []string{vip.Addr.String()}, Method: string(vip.Method)}.Goal()
		if err != nil {
			return err
		}
		if same.VIPs[0] != vip {
			return fmt.Errorf("vip %s: method %q", vip.Addr, vip.Method)
		}
	}
	if strings.ContainsFunc(g.Gateway.Zone(), unicode.IsControl) {
		return fmt.Errorf("gateway %q: not an IP address", g.Gateway)
	}
	return nil
}

const (
	integer  = `^-?[0-9]{1,10}$`
	ownLabel = `^lo:[0-9]+$`
	// shellWord matches text that needs no quoting in a shell.
	shellWord = `^[A-Za-z0-9._:@%+/=-]+$`
	// writtenSysctl matches the sysctls that setup can change. The name of an interface may
	// have any characters except spaces and control characters.
	writtenSysctl = `^net/ipv[46]/conf/[^/\pZ\pC]+/(arp_ignore|arp_announce|rp_filter|accept_redirects)$`
)

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }

// holdsVIPs reports whether [VIP.Link] can return this interface.
func holdsVIPs(link string) bool { return link == "lo" || tunnels[link] != "" }

func writtenFile(name string) bool {
	current := matchesPath(name, sysctlFile, unitFile, unitEnabled, scriptFile, hookPattern, watcherFile, watcherEnabled, networkFile)
	return !strings.ContainsFunc(name, unicode.IsControl) && (current || earlierFile(name))
}

// earlierFile reports whether only earlier releases write this file.
func earlierFile(name string) bool {
	return matchesPath(name, "/etc/network/interfaces.d/ipvsd", "/etc/modules-load.d/ipvsd-realserver.conf",
		"/etc/systemd/network/05-ipvsd-*.network", "/etc/systemd/network/*.network.d/ipvsd-realserver.conf")
}

func matchesPath(name string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, name) // the patterns are valid
		return ok
	})
}
