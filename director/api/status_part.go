package api

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/ipvsd/ipvsd/director/status"
)

// The command asks for a part of the status with a query, such as /v1/status?part=reals&real=web1.
// A director that doesn't know the query sends the whole status, which has the part, too.

// maxQuery leaves room for the other headers.
const maxQuery = maxHeaderBytes / 2

// StatusOf returns at least a part of the director's status.
func (c *Client) StatusOf(ctx context.Context, part status.Part) (st status.Status, err error) {
	query := url.Values{
		"part":    {"reals"},
		"real":    slices.Compact(slices.Sorted(slices.Values(part.Reals))),
		"virtual": slices.Compact(slices.Sorted(slices.Values(part.Virtuals))),
	}
	if part.Director {
		query.Set("part", "director")
	}
	text := query.Encode()
	if len(text) > maxQuery {
		return c.Status(ctx)
	}
	err = c.ask(ctx, http.MethodGet, "/v1/status?"+text, nil, &st)
	return st, err
}

// statusOrPart serves the status on the control socket.
func (p *handlers) statusOrPart(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if !query.Has("part") {
		p.status(w, r)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), kernelTimeout)
	defer cancel()
	part := status.Part{Reals: query["real"], Virtuals: query["virtual"], Director: query.Get("part") == "director"}
	p.writeJSON(w, r, p.source.StatusOf(ctx, part))
}
