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
		if !q.Client.IsValid() {
			return status.Client{}, badRequest("a search needs a client")
		}
		if err := allowSearch(w, q.Limit); err != nil {
			return status.Client{}, err
		}
		return c.FindClient(ctx, q.Client, q.Limit)
	}).ServeHTTP(w, r)
}

type clientsRequest struct {
	Reals []netip.AddrPort `json:"reals"` // port 0: all ports
	Limit time.Duration    `json:"limit"`
}

// ListClients lets the director search for the busiest clients of real servers, for at most the given time.
func (c *Client) ListClients(ctx context.Context, reals []netip.AddrPort, limit time.Duration) (status.Clients, error) {
	var found status.Clients
	err := c.withTimeout(limit+clientTimeout).Post(ctx, "/v1/clients", clientsRequest{reals, limit}, &found)
	return found, err
}

// serveListClients is not on the HTTP port, for the same reasons as serveFindClient.
func (c Commands) serveListClients(w http.ResponseWriter, r *http.Request) {
	handleJSON(func(ctx context.Context, q clientsRequest) (status.Clients, error) {
		if len(q.Reals) == 0 {
			return status.Clients{}, badRequest("a search needs the addresses of real servers")
		}
		if err := allowSearch(w, q.Limit); err != nil {
			return status.Clients{}, err
		}
		return c.ListClients(ctx, q.Reals, q.Limit)
	}).ServeHTTP(w, r)
}

// allowSearch checks the time limit of a search, and gives the response so much more time.
func allowSearch(w http.ResponseWriter, limit time.Duration) error {
	if limit <= 0 || limit > MaxSearch {
		return badRequest(fmt.Sprintf("a search needs a limit of at most %v", MaxSearch))
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(limit + writeTimeout))
	return nil
}
