package conntrack

import (
	"os"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/internal/kernel/nft"
)

// counters count the new connections that found the table full. They wrap around.
type counters struct{ dropped, admitted uint32 }

// readCounters prefers the file, which not every kernel has, because netlink loads a module.
func readCounters() (counters, error) {
	text, err := os.ReadFile("/proc/thread-self/net/stat/nf_conntrack")
	if err == nil {
		return parseCounters(string(text)), nil
	}
	if _, err := os.Stat("/proc/sys/net/netfilter/nf_conntrack_count"); err != nil {
		return counters{}, nil // connection tracking is not loaded, and netlink would load it
	}
	return askNetlink()
}

// parseCounters reads a line of titles, and a line of numbers for each processor.
func parseCounters(text string) counters {
	heading, lines, _ := strings.Cut(text, "\n")
	titles := strings.Fields(heading)
	sums := map[string]uint32{}
	for line := range strings.Lines(lines) {
		for i, word := range strings.Fields(line) {
			if n, err := strconv.ParseUint(word, 16, 32); err == nil && i < len(titles) {
				sums[titles[i]] += uint32(n)
			}
		}
	}
	return counters{dropped: sums["drop"], admitted: sums["early_drop"]}
}

func askNetlink() (sum counters, err error) {
	const getStatsOfCPUs, attrDrop, attrEarlyDrop = 4, 10, 11 // from nfnetlink_conntrack.h
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|getStatsOfCPUs, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{})
	cpus, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	for _, message := range cpus {
		attrs := nft.Attrs(message[nl.SizeofNfgenmsg:])
		sum.dropped += attrs.Number(attrDrop)
		sum.admitted += attrs.Number(attrEarlyDrop)
	}
	return sum, err
}
