package relay

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

// An SNAT or MASQUERADE rule that names no interface also applies on lo. It changes the source by which the relay knows
// the master, and the guard knows the relay. NAT skips untracked packets, so a notrack rule prevents that.
const (
	notrackName = "ipvsd_sync"
	priorityRaw = -300 // NF_IP_PRI_RAW, before connection tracking

	probePatience = 200 * time.Millisecond
	notrackPause  = 30 * time.Second // after a failure, because each attempt may run modprobe
)

var errTranslated = errors.New("an SNAT or MASQUERADE rule changes the source of the sync messages on lo, " +
	"and nftables can't exempt them; limit that rule to an interface with -o, or run: " +
	"iptables -t raw -I OUTPUT -o lo -d 239.255.81.0/30 -j CT --notrack")

// setNotrack adds or removes our table, and reports whether the kernel had something else. Its rules are
//
//	oif lo ip daddr GROUP notrack
func setNotrack(wanted bool) (changed bool, err error) {
	if !wanted && !nft.MayExist() {
		return false, nil
	}
	chain := nft.Chain{Name: "output", Type: "filter", Hook: unix.NF_INET_LOCAL_OUT, Priority: priorityRaw}
	if wanted {
		chain.Rules = []nft.Rule{notrackRule(masterGroup), notrackRule(backupGroup)}
	}
	return nft.Table{Family: table.IPv4, Name: notrackName, Chains: []nft.Chain{chain}}.Apply()
}

func notrackRule(group netip.Addr) nft.Rule {
	return nft.Rule{Comment: fmt.Sprintf("connection sync to %s: no NAT", group), Expressions: []*nl.RtAttr{
		nft.Meta(unix.NFT_META_OIF), nft.Compare(unix.NFT_CMP_EQ, nl.Uint32Attr(loopback)...),
		nft.Destination(table.IPv4), nft.Compare(unix.NFT_CMP_EQ, group.AsSlice()...),
		nft.Expression("notrack"),
	}}
}

// isTranslated sends a probe on lo from an address, and reports whether it arrives with another source. Any user can
// send a message with a wrong source, but none knows the content of the probe.
func isTranslated(source netip.Addr) (bool, error) {
	socket, group, err := listenGroup(netip.AddrPortFrom(masterGroup, 0), loopback, allowAnySource)
	if err != nil {
		return false, err
	}
	defer socket.Close()
	secret := rand.Text()
	if err := sendFrom(socket, source, group, []byte(secret)); err != nil {
		return false, err
	}
	_ = socket.SetReadDeadline(time.Now().Add(probePatience))
	buf := make([]byte, len(secret))
	for {
		n, from, err := socket.ReadFromUDPAddrPort(buf)
		if err != nil {
			return false, err
		}
		if string(buf[:n]) == secret {
			return !isFrom(netip.AddrPortFrom(source, group.Port()), from), nil
		}
	}
}

// translated says whose messages a NAT rule changes.
type translated struct{ master, writer bool }

func (t translated) any() bool { return t.master || t.writer }

func probeSources(master netip.Addr) (t translated, err error) {
	if t.master, err = isTranslated(master); err != nil {
		return t, err
	}
	t.writer, err = isTranslated(writerAddr)
	return t, err
}

// natWatch keeps NAT rules away from the messages on lo. It changes nothing until a probe shows such a rule.
type natWatch struct {
	log        *slog.Logger
	lost       func()
	probe      func(master netip.Addr) (translated, error)
	setNotrack func(wanted bool) (changed bool, err error)

	translated translated     // in spite of the table, or without it
	probed     netip.AddrPort // the master for which that is known
	needed     bool           // the table is kept from then on
	retryAt    time.Time
}

// check probes for a new master, while a rule is in the way, and on suspicion. It reports whether a rule is gone that
// the table didn't stop: the kernel still translates the flows that began under it, so they need new ports.
func (w *natWatch) check(master netip.AddrPort, suspicious bool) (stale bool) {
	w.keepTable()
	if suspicious || w.translated.any() {
		w.probed = netip.AddrPort{}
	}
	if !master.IsValid() || master == w.probed {
		return false
	}
	now, err := w.probe(master.Addr())
	if err == nil && now.any() && !w.needed {
		w.needed = true
		w.keepTable()
		now, err = w.probe(master.Addr())
	}
	if err != nil {
		return false // the next check tries again; the writer reports a firewall
	}
	stale = w.translated.any() && !now.any()
	w.translated, w.probed = now, master
	return stale
}

// keepTable adds the table if it is needed and missing.
func (w *natWatch) keepTable() {
	if !w.needed || time.Now().Before(w.retryAt) {
		return
	}
	changed, err := w.setNotrack(true)
	if err != nil {
		if w.retryAt.IsZero() {
			w.log.Warn("cannot exempt the connection sync messages on lo from a NAT rule", "err", err)
		}
		w.retryAt = time.Now().Add(notrackPause)
	}
	if changed {
		w.log.Info("nftables rules written, because a NAT rule applies to the sync messages on lo", "table", notrackName)
		w.lost()
	}
}
