package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// StickyUsers are clients with addresses of their own, for a virtual service with persistence on port 80.
type StickyUsers struct {
	n     *farm.Network
	Hosts []*lab.Host
	Homes []string // the real server that each had first
}

// NewStickyUsers adds users who have not visited yet.
func NewStickyUsers(n *farm.Network, count int) *StickyUsers {
	u := &StickyUsers{n: n}
	for i := range count {
		u.Hosts = append(u.Hosts, n.Net.Host(fmt.Sprint("user", i), fmt.Sprintf("192.168.0.%d/24", 20+i)))
	}
	return u
}

// Visit returns the real server that answers each user; "" is none.
func (u *StickyUsers) Visit() (servers []string) {
	for _, h := range u.Hosts {
		server, _ := h.Get("http://"+farm.VIP4+"/", 300*time.Millisecond)
		servers = append(servers, strings.TrimSpace(server))
	}
	return servers
}

// Settle gives the users their sessions, and fails unless each real server has one.
func (u *StickyUsers) Settle() {
	u.n.T.Helper()
	u.Homes = u.Visit()
	for _, node := range u.n.Nodes {
		if !slices.Contains(u.Homes, node.Name) {
			u.n.T.Fatalf("the users are on %q, want one on %s", u.Homes, node.Name)
		}
	}
}

// Browse lets the users click twice a second for a time.
func (u *StickyUsers) Browse(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		u.Visit()
	}
}

// WantLeft wants all users to be served, those of the named real servers by another one, and all others by their own.
func (u *StickyUsers) WantLeft(when string, left ...string) {
	u.n.T.Helper()
	now := u.Visit()
	for i, server := range now {
		stays := !slices.Contains(left, u.Homes[i])
		if server == "" || slices.Contains(left, server) || stays && server != u.Homes[i] {
			u.n.T.Errorf("%s: the users were on %q and are on %q, want only those of %q moved", when, u.Homes, now, left)
			return
		}
	}
}

// Shielded returns the addresses of the real servers that have a shield in a director's kernel, with spaces between them.
func Shielded(director *lab.Host) string {
	var addrs []string
	for line := range strings.Lines(director.Run("ipvsadm", "-Ln", "--thresholds")) {
		if f := strings.Fields(line); len(f) > 3 && f[0] == "->" && f[2] == "1" && f[3] == "1" {
			addrs = append(addrs, f[1])
		}
	}
	return strings.Join(addrs, " ")
}
