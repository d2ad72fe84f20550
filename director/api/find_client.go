package api

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// MaxSearch is the longest time that a search for a client may take.
const MaxSearch = 10 * time.Minute

type clientRequest struct {
	Client netip.AddrPort `json:"client"` // port 0: all ports
	Limit  time.Duration  `json:"limit"`
}

// FindClient lets the director search the kernel's connections for a client, for at most the given time.
func (c *Client) FindClient(ctx context.Context, client netip.AddrPort, limit time.Duration) (found status.Client, err error) {
	err = c.withTimeout(limit+clientTimeout).Post(ctx, "/v1/client", clientRequest{client, limit}, &found)
	return found, err
}

// serveFindClient is not on the HTTP port: a search can keep a processor busy, and it shows clients' addresses.
func (c Commands) serveFindClient(w http.ResponseWriter, r *http.Request) {
	handleJSON(func(ctx context.Context, q clientRequest) (status.Client, error) {
		if !q.Client.IsValid() || q.Limit <= 0 || q.Limit > MaxSearch {
			return status.Client{}, badRequest(fmt.Sprintf("a search needs a client, and a limit of at most %v", MaxSearch))
		}
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(q.Limit + writeTimeout))
		return c.FindClient(ctx, q.Client, q.Limit)
	}).ServeHTTP(w, r)
}
