package realserver

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Socket is a listening TCP socket or an unconnected UDP socket.
type Socket struct {
	Protocol string         `json:"protocol"` // tcp or udp
	Addr     netip.AddrPort `json:"address"`
}

// Listener is a Socket with its inode number, which identifies it in /proc/PID/fd.
type Listener struct {
	Socket
	Inode uint64
}

// String returns protocol and address, such as "tcp 0.0.0.0:80".
func (s Socket) String() string { return s.Protocol + " " + s.Addr.String() }

// Sockets lists the node's listening TCP and unconnected UDP sockets.
func Sockets() ([]Socket, error) {
	var list []Socket
	for _, name := range []string{"tcp", "tcp6", "udp", "udp6"} {
		table, err := os.ReadFile("/proc/thread-self/net/" + name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // without IPv6, there is no tcp6
			return nil, fmt.Errorf("read sockets: %v", err)
		}
		found, err := ParseListeners(bytes.NewReader(table), strings.TrimSuffix(name, "6"))
		if err != nil {
			return nil, fmt.Errorf("read sockets: %s: %v", name, err)
		}
		for _, l := range found {
			list = append(list, l.Socket)
		}
	}
	slices.SortFunc(list, func(a, b Socket) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), a.Addr.Compare(b.Addr))
	})
	return slices.Compact(list), nil
}

// ParseListeners parses /proc/net/tcp and similar tables (proc_net_tcp.rst). Addresses
// are 32-bit words in the byte order of the host.
func ParseListeners(r io.Reader, protocol string) ([]Listener, error) {
	waiting := map[string]string{"tcp": "0A", "udp": "07"}[protocol]
	var list []Listener
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		words := strings.Fields(lines.Text())
		if len(words) < 4 || words[3] != waiting {
			continue
		}
		addr, err := parseSocketAddr(words[1])
		if err != nil {
			return nil, err
		}
		l := Listener{Socket: Socket{protocol, addr}}
		if len(words) > 9 {
			l.Inode, _ = strconv.ParseUint(words[9], 10, 64) // 0 matches no socket
		}
		list = append(list, l)
	}
	return list, lines.Err()
}

func parseSocketAddr(text string) (netip.AddrPort, error) {
	host, port, ok := strings.Cut(text, ":")
	number, err := strconv.ParseUint(port, 16, 16)
	data, hexErr := hex.DecodeString(host)
	if !ok || err != nil || hexErr != nil || len(data) != 4 && len(data) != 16 {
		return netip.AddrPort{}, fmt.Errorf("not a socket address: %q", text)
	}
	for word := range slices.Chunk(data, 4) {
		binary.BigEndian.PutUint32(word, binary.NativeEndian.Uint32(word))
	}
	addr, _ := netip.AddrFromSlice(data)
	return netip.AddrPortFrom(addr.Unmap(), uint16(number)), nil
}

// serving returns the sockets that receive packets for addr. A socket on [::] also
// receives IPv4 unless it is IPv6-only, which /proc does not show.
func serving(all []Socket, addr netip.Addr) []Socket {
	list := []Socket{}
	for _, s := range all {
		on := s.Addr.Addr()
		if on == addr || on.IsUnspecified() && (on.Is6() || addr.Is4()) {
			list = append(list, s)
		}
	}
	return list
}

// checkListeners notes servers that can pass their health checks while clients fail. Only the director knows which ports are balanced.
func checkListeners(have State, vip netip.Addr, all []Socket) (v verdict) {
	onVIP := serving(all, vip)
	if len(onVIP) == 0 {
		v.doubt(Finding{What: fmt.Sprintf("no server listens on %s, nor on all addresses", vip)})
		return v
	}
	own := filter(have.ownAddrs(vip.Is6()), func(a Addr) bool { return have.isCard(a.Link) })
	for _, s := range filter(all, Socket.isService) {
		isServed := slices.ContainsFunc(onVIP, func(o Socket) bool { return o.Protocol == s.Protocol && o.Addr.Port() == s.Addr.Port() })
		if hasAddr(own, s.Addr.Addr()) && !isServed {
			v.doubt(Finding{What: fmt.Sprintf("a server listens on %s, but not on %s; if that port is balanced, clients fail", s, vip)})
		}
	}
	return v
}
