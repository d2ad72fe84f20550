package realserver

import (
	"strings"
)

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
