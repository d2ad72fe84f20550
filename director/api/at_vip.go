package api

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
)

// healthPaths are for a cloud's load balancer, which may ask at a VIP.
var healthPaths = []string{"/healthz", "/readyz", "/active"}

type atVIPKey struct{}

// hideAtVIPs is for a port on all addresses. Every client of a VIP can reach it there, so it serves only healthPaths.
func hideAtVIPs(isVIP func(netip.Addr) bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		local := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr).AddrPort().Addr()
		switch {
		case !isVIP(local.Unmap().WithZone("")):
			next.ServeHTTP(w, r)
		case slices.Contains(healthPaths, r.URL.Path):
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), atVIPKey{}, true)))
		default:
			http.Error(w, "not served at a VIP; use the director's own address", http.StatusForbidden)
		}
	})
}

// atVIP reports whether the answer to a request must have no details.
func atVIP(r *http.Request) bool { return r.Context().Value(atVIPKey{}) != nil }
