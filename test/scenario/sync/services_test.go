package sync

import (
	"fmt"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// markPort lets the directors mark the packets to a TCP port.
func markPort(c *farm.Cluster, iptables string, port, mark int) {
	for _, l := range c.Directors {
		l.Host.Run(iptables, "-t", "mangle", "-A", "PREROUTING", "-p", "tcp", "--dport", fmt.Sprint(port),
			"-j", "MARK", "--set-mark", fmt.Sprint(mark))
	}
}
