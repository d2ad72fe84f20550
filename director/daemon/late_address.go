package daemon

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// addressPatience is how long a director waits for its address. ipvsd.service allows 60 s for the whole start.
const addressPatience = 30 * time.Second

// awaitOwnAddress waits until this machine has an address in [cluster] join, by which a director without listen finds
// itself. With ifupdown's allow-hotplug or with DHCP, that may be after network-online.target. It reports whether it waited.
func awaitOwnAddress(ctx context.Context, file string, log *slog.Logger) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return false // a pipe can be read only once
	}
	cfg, _, _ := config.ParseFile(file)
	if cfg == nil || cfg.Cluster == nil || cfg.Cluster.Listen.IsValid() {
		return false
	}
	_, supervised := os.LookupEnv("NOTIFY_SOCKET")
	late := func() bool {
		links, err := host.ReadInterfaces()
		return err == nil && addressIsLate(links, cfg.Cluster.Join, supervised)
	}
	if !late() {
		return false
	}
	log.Warn("waiting for the network: this machine has no address in [cluster] join yet", "join", cfg.Cluster.Join, "limit", addressPatience)
	notifySystemd("STATUS=waiting for an address in [cluster] join")
	ctx, cancel := context.WithTimeout(ctx, addressPatience)
	defer cancel()
	for ctx.Err() == nil && late() {
		time.Sleep(250 * time.Millisecond)
	}
	return true
}

// addressIsLate reports whether the network is more likely than the file to be the reason why this machine has none of
// the addresses: it has no address in their subnet. Who starts a director by hand wants the error at once, unless the
// machine has no address of their IP version at all.
func addressIsLate(links host.Interfaces, join []netip.AddrPort, supervised bool) bool {
	for _, l := range links {
		for _, own := range l.Addrs {
			if slices.ContainsFunc(join, func(d netip.AddrPort) bool {
				return own.Contains(d.Addr()) || !supervised && own.Addr().IsGlobalUnicast() && own.Addr().Is6() == d.Addr().Is6()
			}) {
				return false
			}
		}
	}
	return true
}
