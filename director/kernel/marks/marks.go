// Package marks gives packets the firewall mark of their virtual service, if that has an address beside its mark.
// marks.go decides which rules there are; nftables.go writes them and decides their place among those of other programs.
//
// It keeps one nftables table, "ipvsd_marks", in each of the families ip and ip6. keepalived.go finds the tables that
// keepalived has for the same purpose.
package marks

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

// ErrNoNftables is wrapped in the errors of a kernel that can't have the rules.
var ErrNoNftables = errors.New("this kernel lacks nftables, which fwmark needs beside address")

// Cure says what to do about ErrNoNftables.
const Cure = "load the module nf_tables, or remove fwmark, or remove address and mark the packets in your firewall"

var families = []table.Family{table.IPv4, table.IPv6}

// Rule gives the packets to some ports the firewall mark of a virtual service.
type Rule struct {
	Service table.ServiceKey
	Ports   config.Ports // zero: packets that have the mark already keep it
}

func (r Rule) keeps() bool { return r.Ports == config.Ports{} }

// String returns the rule in words, which is also its comment in nftables.
func (r Rule) String() string {
	if r.keeps() {
		return fmt.Sprintf("keep mark %d", r.Service.FWMark)
	}
	return fmt.Sprintf("%s gets mark %d", r.Ports, r.Service.FWMark)
}

// Rules returns the rules that a configuration needs, those for IPv4 first. The kernel uses the first one that matches.
// A mark from the operator's own rules has priority, as it has over a virtual service without a mark.
func Rules(cfg *config.Config) (rules []Rule) {
	for _, family := range families {
		var keep, set []Rule
		for i := range cfg.Virtuals {
			v := &cfg.Virtuals[i]
			if v.Service.Family != family {
				continue
			}
			if v.HandMarked() {
				keep = append(keep, Rule{Service: v.Service.ServiceKey})
			}
			for _, ports := range v.Marked {
				set = append(set, Rule{v.Service.ServiceKey, ports})
			}
		}
		if len(set) > 0 {
			rules = append(append(rules, keep...), set...)
		}
	}
	return rules
}

// Installed returns the rules in the kernel, in the order of Rules and as Rule.String describes them.
func Installed() (texts []string, err error) {
	if !nft.MayExist() {
		return nil, nil
	}
	for _, family := range families {
		comments, err := tableOf(family, nil).Comments()
		if err != nil {
			return nil, err
		}
		texts = append(texts, comments...)
	}
	return texts, nil
}

// Missing returns the rules for ports that the kernel is known to lack.
func Missing(cfg *config.Config) []Rule {
	rules := slices.DeleteFunc(Rules(cfg), Rule.keeps)
	if len(rules) == 0 {
		return nil
	}
	installed, err := Installed()
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(rules, func(r Rule) bool { return slices.Contains(installed, r.String()) })
}

// Apply replaces the rules in the kernel if it has others than these, and reports whether it did.
// All rules of a family are replaced at once.
func Apply(rules []Rule) (changed bool, err error) {
	if len(rules) == 0 && !nft.MayExist() {
		return false, nil
	}
	for _, family := range families {
		replaced, err := tableOf(family, rules).Apply()
		changed = changed || replaced
		if err != nil {
			return changed, explain(err)
		}
	}
	return changed, nil
}

// Try returns the error that Apply would return, but changes no rule.
func Try(rules []Rule) error {
	for _, family := range families {
		if err := tableOf(family, rules).Try(); err != nil {
			return explain(err)
		}
	}
	return nil
}

// explain recognizes a kernel that lacks nftables, or its support for the family.
func explain(err error) error {
	if nft.Missing(err) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("%w: %v", ErrNoNftables, err)
	}
	return err
}
