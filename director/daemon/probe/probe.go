// Package probe runs the checks of `ipvsd probe` and prints their results, in the command or in the daemon.
package probe

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/round/reconcile"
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
		path = reconcile.CheckPath(kernel)
	}
	var servers [][]*check
	vips := cfg.DirectVIPs()
	for _, v := range virtuals {
		for _, r := range v.Reals {
			if request.Real != "" && !config.MatchReal(request.Real, cfg.RealNames.Of(r.Addr), r.Addr.String()) {
				continue
			}
			title := fmt.Sprintf("%s -> %s\n", v.Label(), cfg.RealNames.Label(r.Addr))
			if len(servers) > 0 {
				title = "\n" + title
			}
			servers = append(servers, checksOf(r, title, r.Avoids(vips), path))
		}
	}
	if len(servers) == 0 {
		return 0, config.NoReal(cfg, request.Real, virtuals)
	}
	return runAll(ctx, servers, w)
}

// checksOf returns the checks of a real server. The first has the title.
func checksOf(r config.Real, title string, vips checker.VIPs, path checker.PathCheck) (list []*check) {
	if r.Check.Type == checker.Off {
		return []*check{{title: title + "check type off: never checked\n", run: func(context.Context, io.Writer) bool { return true }}}
	}
	for i, c := range r.Checks() {
		if len(r.Further) > 0 {
			title += c.Spec.Name(i) + "\n"
		}
		run := func(ctx context.Context, w io.Writer) bool {
			return vips.Try(c.Spec, func(spec checker.Spec) checker.Result {
				if spec.Source != c.Spec.Source {
					fmt.Fprintf(w, "the source was a VIP; again from %s\n", spec.Source)
				}
				return checker.Once(ctx, spec, path, w)
			}).OK
		}
		list, title = append(list, &check{title: title, run: run, queued: c.Spec.Queue != ""}), ""
	}
	return list
}
