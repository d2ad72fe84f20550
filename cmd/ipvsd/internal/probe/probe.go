// Package probe runs the checks of `ipvsd probe` and prints their results, in the command or in the daemon.
package probe

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/ipvs"
	"github.com/ipvsd/ipvsd/director/table"
)

// Run runs the checks and returns the number of real servers that are not healthy. If kernel
// is nil, it opens one if the checks need it.
func Run(ctx context.Context, cfg *config.Config, kernel table.Kernel, request api.ProbeRequest, w io.Writer) (unhealthy int, err error) {
	virtuals, err := config.FindVirtuals(cfg, request.Virtual)
	if err != nil {
		return 0, err
	}
	hasMark := func(r config.Real) bool { return r.AnyCheck(func(s checker.Spec) bool { return s.Mark != 0 }) }
	needsKernel := func(v config.Virtual) bool { return slices.ContainsFunc(v.Reals, hasMark) }
	if kernel == nil && slices.ContainsFunc(virtuals, needsKernel) {
		opened, err := ipvs.Open(ctx)
		if err != nil {
			return 0, err
		}
		defer opened.Close()
		kernel = opened
	}
	var path checker.PathCheck
	if kernel != nil {
		path = director.CheckPath(kernel)
	}
	probed, vips := 0, cfg.DirectVIPs()
	for _, v := range virtuals {
		for _, r := range v.Reals {
			if request.Real != "" && !config.MatchReal(request.Real, cfg.RealNames.Of(r.Addr), r.Addr.String()) {
				continue
			}
			if probed++; probed > 1 {
				fmt.Fprintln(w)
			}
			fmt.Fprintf(w, "%s -> %s\n", v.Name, cfg.RealNames.Label(r.Addr))
			if !probeReal(ctx, r, r.Avoids(vips), path, w) {
				unhealthy++
			}
			if ctx.Err() != nil {
				return unhealthy, ctx.Err()
			}
		}
	}
	if probed == 0 {
		return 0, config.NoReal(cfg, request.Real, virtuals)
	}
	return unhealthy, nil
}

// probeReal runs all checks of a real server, and reports whether none has failed.
func probeReal(ctx context.Context, r config.Real, vips checker.VIPs, path checker.PathCheck, w io.Writer) bool {
	if r.Check.Type == checker.Off {
		fmt.Fprintln(w, "check type off: never checked")
		return true
	}
	healthy := true
	for i, c := range r.Checks() {
		if len(r.Further) > 0 {
			fmt.Fprintln(w, c.Spec.Name(i))
		}
		healthy = checker.Once(ctx, vips.WithSource(ctx, c.Spec), path, w).OK && healthy
	}
	return healthy
}
