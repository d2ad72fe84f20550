package core

import (
	"slices"
	"strconv"
	"strings"
)

// portRange is one word of Service.Ports.
type portRange struct {
	host, protocol string
	first, last    int
}

// parsePortRange parses a word such as "192.0.2.10:8000-8010/tcp".
func parsePortRange(word string) (r portRange) {
	rest, protocol, _ := strings.Cut(word, "/")
	host, numbers, _ := strings.CutLast(rest, ":")
	first, last, _ := strings.Cut(numbers, "-")
	r.host, r.protocol = host, protocol
	r.first, _ = strconv.Atoi(first)
	r.last, _ = strconv.Atoi(last) // 0 for a single port
	r.last = max(r.first, r.last)
	return r
}

// isCoveredBy reports whether each port of r is in one of the ranges, which are sorted by their first port.
func (r portRange) isCoveredBy(sorted []portRange) bool {
	for _, o := range sorted {
		if o.host == r.host && o.protocol == r.protocol && o.first <= r.first {
			r.first = max(r.first, o.last+1)
		}
	}
	return r.first > r.last
}

// missingPorts returns the first word of s.Ports that the same service on another director doesn't cover, or "".
// Nothing is missing if that director names no ports, because its own firewall may set the mark.
func (s Service) missingPorts(other Service) string {
	if other.Ports == "" || other.Ports == s.Ports {
		return ""
	}
	var theirs []portRange
	for word := range strings.FieldsSeq(other.Ports) {
		theirs = append(theirs, parsePortRange(word))
	}
	slices.SortFunc(theirs, func(a, b portRange) int { return a.first - b.first })
	for word := range strings.FieldsSeq(s.Ports) {
		if !parsePortRange(word).isCoveredBy(theirs) {
			return word
		}
	}
	return ""
}
