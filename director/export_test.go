package director

import (
	"context"

	"github.com/ipvsd/ipvsd/director/override"
)

// Override carries out a single request.
func (d *Director) Override(ctx context.Context, w override.Request) override.Response {
	return d.OverrideAll(ctx, w.Wish, override.Batch{Requests: []override.Request{w}})
}
