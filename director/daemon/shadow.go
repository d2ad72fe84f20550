package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/daemon/probe"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/shadow"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Shadow is `ipvsd director --shadow`. The caller reads the file, because that decides with whose rights it runs.
type Shadow struct {
	Log             *slog.Logger
	Socket, Version string
	Print           func(status.Shadow) error // shows the summary at the end

	Load   func(context.Context) (*config.Config, error) // at the start; may give up root's rights
	Reload func(context.Context) (*config.Config, []config.Warning, error)
	Read   func() string // returns the text of the file; Reload reports errors
}

// Run runs the shadow until stop ends. It shares no code with Process that writes: the director gets a table in memory
// and none of the parts for addresses, the cluster and the firewall. The kernel's table is only passed on as a function that reads.
func (s Shadow) Run(stop context.Context) error {
	log := s.Log.With("shadow", true)
	worker.ReportCrashesTo(log)
	var kernel ipvs.Table // not opened, which would load the module
	defer kernel.Close()
	d := &shadow.Director{HasIPVS: ipvs.Loaded, ReadKernel: kernel.ReadState, Log: log}
	// The journal isn't stored. Its numbers begin at the time, so that a reader who follows it finds the next run's events.
	metrics, journal := api.NewMetrics(s.Version), event.New(event.Options{Log: log, After: uint64(time.Now().UnixMilli())})
	server, err := api.Listen(d, metrics, api.Options{Log: log, Socket: s.Socket, Journal: journal}) // while this process is root
	if errors.Is(err, api.ErrRunning) {
		return fmt.Errorf("%w; a shadow beside it needs a different path with --socket", err)
	}
	if err != nil {
		return err
	}
	cfg, err := s.Load(stop)
	if err != nil {
		return err
	}
	if err := server.SetHTTPAddress(cfg.HTTP.Listen); err != nil {
		log.Error("HTTP server not started", "err", err)
	}
	have, err := kernel.ReadState(stop)
	if err != nil && !errors.Is(err, table.ErrPermission) { // the checks need no root, and Compare reports it
		return fmt.Errorf("read the IPVS table: %w", err)
	}
	start := table.State{} // as at a real switch, the director adopts what the kernel has
	for _, v := range cfg.Virtuals {
		if entry, ok := have[v.Service.ServiceKey]; ok {
			start[v.Service.ServiceKey] = entry
		}
	}
	d.Table = shadow.NewTable(start.Clone())
	lists := discovery.New("", log)
	checks := checker.New(checker.Options{Log: log, Path: refuseCheckPath, Observe: func(id checker.ID, r checker.Result) {
		if virtual := d.VirtualOf(id); virtual != "" {
			countCheck(metrics, virtual, r)
		}
	}})
	d.Director = director.New(cfg, director.Options{
		Kernel: d.Table, Shadow: true, Checks: checks, Version: s.Version, Journal: journal, Discovery: lists,
		Log: log.With("kernel", "unchanged"), // its messages are those of a real director
	})
	server.Handle(shadowCommands(d))
	log.Info("starting in shadow mode: nothing is changed in the kernel", "version", s.Version, "file", cfg.File, "pid", os.Getpid())

	ctx, cancel := signal.NotifyContext(stop, syscall.SIGUSR2) // the unit's signal for a restart
	defer cancel()
	loops := []func(context.Context) error{
		checks.Run, d.Run, server.Run,
		func(ctx context.Context) error { return worker.SideJob("discovery").Run(ctx, lists.Run) },
		func(ctx context.Context) error { return s.followFile(ctx, d) },
		func(ctx context.Context) error { return notify(ctx, d.Director, slog.New(slog.DiscardHandler)) },
	}
	errs := make([]error, len(loops))
	var running sync.WaitGroup
	for i, loop := range loops {
		running.Go(func() {
			defer cancel()
			errs[i] = loop(ctx)
		})
	}
	err = d.Compare(ctx) // in a program that was built with cgo, only this goroutine has kept its capabilities
	running.Wait()
	return errors.Join(append(errs, err, s.Print(d.Report()))...)
}

func refuseCheckPath(context.Context, checker.Spec) error {
	return errors.New(`a director with --shadow can't check with path = "vip"`)
}

// shadowCommands refuses the commands that change something: an operator must not believe that a server is drained.
func shadowCommands(d *shadow.Director) api.Commands {
	const refusal = "this director runs with --shadow and changes nothing; SIGHUP makes it reload its configuration"
	noReload := func(context.Context, reload.Request) (reload.Result, error) {
		return reload.Result{Error: refusal}, nil
	}
	return api.Commands{
		Apply: noReload, Confirm: noReload, Rollback: noReload,
		OverrideAll: func(context.Context, override.Action, override.Batch) override.Response {
			return override.Response{Error: refusal}
		},
		ChangeReal: func(context.Context, override.RealRequest, int) override.Response {
			return override.Response{Error: refusal}
		},
		Probe: func(ctx context.Context, request api.ProbeRequest, w io.Writer) (int, error) {
			return probe.Run(ctx, d.Config(), new(ipvs.Table), request, w)
		},
	}
}

// followFile reads the file again at SIGHUP, and with autoreload when it has changed. Package reload would write to the
// file's directory, which may be that of another director.
func (s Shadow) followFile(ctx context.Context, d *shadow.Director) error {
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	loaded := string(d.Config().Text)
	for last := loaded; ; {
		var look <-chan time.Time
		if d.Config().Director.AutoReload {
			look = time.After(time.Second)
		}
		why := "SIGHUP"
		select {
		case <-ctx.Done():
			return nil
		case <-hangup:
		case <-look:
			before := last
			if last, why = s.Read(), "the file changed"; last == loaded || last != before { // it may be incomplete
				continue
			}
		}
		loaded = s.Read()
		if cfg, _, err := s.Reload(ctx); err != nil {
			d.Log.Error("reload refused, the running configuration stays", "why", why, "err", err)
			d.RejectReload(ctx, err, why)
		} else {
			d.Log.Info("reload", "why", why, "hash", cfg.Hash)
			d.Reload(ctx, cfg, why)
		}
	}
}
