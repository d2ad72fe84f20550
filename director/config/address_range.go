package config

import (
	"fmt"
	"iter"
	"net/netip"
	"strconv"
	"strings"
)

// maxRange is the number of virtual services that one [[virtual]] can stand for.
const maxRange = 1000

// maxReals is the number of real servers that all virtual services of a file can have together.
const maxReals = 200_000

// expandRanges iterates over the virtual services that the tables stand for: over none if they are too many.
func expandRanges(r *diagnostics, tables []rawVirtual) iter.Seq[*rawVirtual] {
	return func(yield func(*rawVirtual) bool) {
		lists, reals := make([][]rawVirtual, len(tables)), 0
		for i := range tables {
			lists[i] = expandRange(r, &tables[i])
			if reals += len(lists[i]) * max(1, len(tables[i].Reals)); reals > maxReals {
				r.errorf(tables[i].line, "with this virtual service, the file has more than 200,000 real servers, counted once for each address and port; "+
					"instead of a range, mark the packets in the firewall and write fwmark")
				return
			}
		}
		for _, list := range lists {
			before := len(r.problems)
			for j := range list {
				if !yield(&list[j]) {
					return
				}
				if len(r.problems) > before {
					break // the rest of the range has the same problems
				}
			}
		}
	}
}

// expandRange returns the tables that a [[virtual]] stands for: one for each address
// and port if its address is a range, such as "192.0.2.10-192.0.2.20:80" or
// "192.0.2.10:8000-8010", otherwise only itself.
func expandRange(r *diagnostics, raw *rawVirtual) []rawVirtual {
	text := valueOr(raw.Address, "")
	host, port, _ := splitPort(text)
	from, to, addresses := strings.Cut(host, "-")
	low, high, ports := strings.Cut(port, "-")
	first, err := netip.ParseAddr(from)
	if !addresses && !ports || err != nil {
		return []rawVirtual{*raw}
	}
	if !addresses {
		to = from
	}
	if !ports {
		high = low
	}
	last, err := netip.ParseAddr(to)
	lowest, err1 := strconv.ParseUint(low, 10, 16)
	highest, err2 := strconv.ParseUint(high, 10, 16)
	refuse := func(format string, args ...any) []rawVirtual {
		r.keyErrorf(raw, "address", format, args...)
		without := *raw
		without.Address = nil
		return []rawVirtual{without}
	}
	if err != nil || err1 != nil || err2 != nil || first.BitLen() != last.BitLen() || last.Less(first) || lowest == 0 || highest < lowest {
		return refuse("%q is not a range; write it like \"192.0.2.10-192.0.2.20:80\", \"[2001:db8::10-2001:db8::20]:80\" or \"192.0.2.10:8000-8010\"", text)
	}
	var list []rawVirtual
	for addr := first; addr.IsValid() && !last.Less(addr); addr = addr.Next() {
		for port := lowest; port <= highest; port++ {
			if len(list) == maxRange {
				return refuse("%q has more than %d addresses and ports; mark the packets in the firewall and write fwmark", text, maxRange)
			}
			one := *raw
			address := netip.AddrPortFrom(addr, uint16(port)).String()
			one.Address = &address
			if raw.Name != nil {
				name := *raw.Name + "-" + address
				switch {
				case !ports:
					name = *raw.Name + "-" + addr.String()
				case !addresses:
					name = fmt.Sprintf("%s-%d", *raw.Name, port)
				}
				one.Name = &name
			}
			list = append(list, one)
		}
	}
	return list
}

// isRange reports whether a host is an address, a hyphen and more.
func isRange(host string) bool {
	first, _, hyphen := strings.Cut(host, "-")
	_, err := netip.ParseAddr(first)
	return hyphen && err == nil
}
