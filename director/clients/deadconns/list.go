package deadconns

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const maxClients = 100_000

// filterOf selects the connections of the wanted real servers. It is nil if none is wanted.
func filterOf(reals []Cut, wanted func(Cut) bool) *records.Filter {
	var services []records.Service
	var vips []netip.Addr
	for _, r := range reals {
		if wanted(r) {
			services = append(services, records.Service{Key: r.Service, Reals: []table.Real{r.Real}})
			vips = append(vips, r.Service.Addr.Addr())
		}
	}
	if services == nil {
		return nil
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return records.NewFilter(services, slices.Compact(vips))
}

// listEstablished reads the connections for a limited time.
func listEstablished(
	ctx context.Context, source conns.Source, limit time.Duration, pick *records.Filter,
) ([]records.Conn, error) {
	own, err := host.Addresses() // a standby of keepalived lacks the VIPs, and a firewall mark can select any address
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return established(source.Whole(ctx), pick, own)
}

// established returns the open TCP connections to own addresses that pick selects. With an error, they are only some.
func established(entries conns.Entries, pick *records.Filter, own map[netip.Addr]bool) ([]records.Conn, error) {
	var list []records.Conn
	for e, err := range entries {
		if err != nil {
			return list, fmt.Errorf("read the connection table: %w", err)
		}
		c, _ := records.ConnOf(e) // the addresses are enough
		if e.Protocol != table.TCP || e.State != "ESTABLISHED" || !own[e.Virtual.Addr()] || !pick.Selects(c) {
			continue
		}
		if len(list) == maxClients {
			return list, fmt.Errorf("only the first %d clients are probed", maxClients)
		}
		list = append(list, c)
	}
	return list, nil
}
