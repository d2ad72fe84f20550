package config

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// The functions in this file turn a value of the wrong form into the one that was meant, with the user's own addresses and names.

const (
	onePort   = "a real server has one port; leave it out to keep the port of each client, or write a [[virtual]] for each port"
	namedForm = "write each like this: real = [{ name = %q, address = %q }]"
)

// withPortList returns "192.0.2.10:80,443" or "192.0.2.10:8000-8010" for an address with several ports in any spelling, or "".
func withPortList(text string) string {
	m := regexp.MustCompile(`^([\d.]+|\[.*?\]):(.+)$`).FindStringSubmatch(strings.Map(narrow, text))
	if m == nil || !isAddress(m[1]) {
		return ""
	}
	ports := strings.ReplaceAll(m[2], m[1]+":", "")
	// A colon means a range only between high ports: 80:443 is a list.
	asRange := regexp.MustCompile(`\s*(?:[-–]|\.\.|to)\s*|(\d{4}):`).ReplaceAllString(ports, "$1-")
	for _, list := range []string{asRange, ports} {
		list = regexp.MustCompile(`[\s,;:/|+]+`).ReplaceAllString(list, ",")
		if _, problem := parsePortRanges("", list); problem == "" && strings.ContainsAny(list, ",-") {
			return m[1] + ":" + list
		}
	}
	return ""
}

func isAddress(text string) bool {
	_, _, problem := parseAddress(text)
	return problem == ""
}

// joinValues returns the elements of a list, or a single value, with commas between them.
func joinValues(v any) string {
	list, ok := v.([]any)
	if !ok {
		return fmt.Sprint(v)
	}
	texts := make([]string, len(list))
	for i, e := range list {
		texts[i] = fmt.Sprint(e)
	}
	return strings.Join(texts, ",")
}

// withPorts returns the address of a [[virtual]] with the ports of the unknown key port or ports, or "".
func withPorts(address, ports any) string {
	text, _ := address.(string)
	if _, port, problem := parseAddress(text); problem != "" || port != noPort {
		return ""
	}
	if strings.Contains(text, ":") {
		text = "[" + strings.Trim(text, "[]") + "]"
	}
	text += ":" + joinValues(ports)
	if one, _ := netip.ParseAddrPort(text); one.Port() != 0 {
		return text
	}
	return withPortList(text)
}

// severalValues says what to write instead of a list in a key that has one value, or returns "".
func severalValues(path, key string, v any) string {
	list, _ := v.([]any)
	if len(list) < 2 {
		return ""
	}
	switch strings.Replace(join(path, key), "pool.real", "virtual.real", 1) {
	case "virtual.address":
		if meant := withPortList(joinValues(v)); meant != "" {
			return fmt.Sprintf("several ports go in one string; write address = %q", meant)
		}
		return "a virtual service has one address; write a [[virtual]] for each, with the same pool"
	case "virtual.pool":
		if isAddress(fmt.Sprint(list[0])) {
			return "these are addresses, not the name of a [[pool]]; write real = [...] instead of pool"
		}
		return "a virtual service has one pool; name one of them, or a new [[pool]] that has the real servers of all"
	case "virtual.real.port":
		return onePort
	case "virtual.real.address", "vip.address", "cluster.track.interface", "cluster.track.gateway", "cluster.track.process":
		return fmt.Sprintf("a table has one %s; write a %s for each", key, header(path))
	}
	return ""
}

// realProblem describes an address of a real server that has several ports or a name, or returns "".
func realProblem(text string) string {
	if withPortList(text) != "" {
		return fmt.Sprintf("%q: %s", text, onePort)
	}
	m := regexp.MustCompile(`^([^\s=:]+)[\s=:]+(\S+)$`).FindStringSubmatch(text)
	mistypedIPv6 := !strings.ContainsAny(text, " =.[")
	if m != nil && !mistypedIPv6 && InvalidRealName(m[1]) == "" && isAddress(m[2]) {
		return fmt.Sprintf("%q has a name and an address; "+namedForm, text, m[1], m[2])
	}
	return ""
}

// wantTables says what to write instead of one table where a list of them belongs. Its keys may be meant as names, as in [pool.web].
func wantTables(path string, keys []tableKey, table map[string]any) string {
	double := fmt.Sprintf("this table can occur more than once, so its header has double brackets: write [[%s]]", path)
	has := func(name string) bool {
		return slices.ContainsFunc(keys, func(k tableKey) bool { return k.name == name })
	}
	names := slices.Sorted(maps.Keys(table))
	if len(names) == 0 || slices.ContainsFunc(names, has) || !has("name") {
		return double
	}
	name := names[0]
	switch v := table[name].(type) {
	case map[string]any, []map[string]any:
		return fmt.Sprintf("the name is not a part of the header; write [[%s]], and name = %q below it", path, name)
	case []any:
		if path == "pool" {
			return fmt.Sprintf("a pool's name can't be a key; write [[pool]], and below it name = %q and real = [...]", name)
		}
	case string:
		if strings.HasSuffix(path, ".real") && isAddress(v) {
			return fmt.Sprintf("a real server's name can't be a key; "+namedForm, name, v)
		}
	}
	return double
}
