package convert

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"time"
)

// Lookups returns options that list files and resolve names on this machine.
func Lookups(ctx context.Context) Options {
	return Options{
		Glob: filepath.Glob,
		Port: func(name, protocol string) (uint16, bool) {
			port, err := net.DefaultResolver.LookupPort(ctx, cmp.Or(protocol, "ip"), name)
			return uint16(port), err == nil
		},
		Host: func(name string, v6 bool) (netip.Addr, error) {
			network := map[bool]string{false: "ip4", true: "ip6"}[v6]
			ctx, cancel := context.WithTimeout(ctx, 12*time.Second) // the second name server is asked after 5 s
			defer cancel()
			list, err := net.DefaultResolver.LookupNetIP(ctx, network, strings.TrimSuffix(name, "."))
			if err != nil || len(list) == 0 {
				return netip.Addr{}, fmt.Errorf("resolve %s: %w", name, err)
			}
			return list[0].Unmap(), nil
		},
	}
}
