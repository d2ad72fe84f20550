package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/coreos/go-systemd/v22/journal"
	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/firewall"
	"github.com/ipvsd/ipvsd/director/ipvs"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/rollout"
	"github.com/ipvsd/ipvsd/director/snat"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func newDirectorCommand(e *env) *cobra.Command {
	var o daemonOptions
	c := &cobra.Command{
		Use:   "director",
		Short: "Run the daemon: it checks the real servers and controls IPVS and the addresses",
		Long: `Runs in the foreground and logs to standard error. Signals:
  SIGHUP           read the file again; if it has errors, the running one stays
  SIGTERM, SIGINT  stop: remove the virtual addresses, so that another director takes
                   them; the kernel's table stays unless [director] clean_stop = true
  SIGUSR2          stop for a restart: addresses and table stay, and traffic continues`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.runDirector(cmd.Context(), o)
		},
	}
	fileFlag(c, &o.file)
	socketFlag(c, &o.socket)
	c.Flags().StringVar(&o.logFormat, "log-format", "text", "text or json")
	c.Flags().StringVar(&o.logLevel, "log-level", "info", "debug, info, warn or error")
	return c
}

type daemonOptions struct {
	file, socket, logFormat, logLevel string
}

func (e *env) runDirector(stop context.Context, o daemonOptions) error {
	log, err := e.logger(o)
	if err != nil {
		return err
	}
	repaired, err := host.FinishRewrites()
	if len(repaired) > 0 {
		log.Warn("completed files whose writing was interrupted", "files", repaired)
	}
	if err != nil {
		log.Error("can't complete a file whose writing was interrupted", "err", err)
	}
	reload.ExpireTrial(o.file, time.Now(), log)
	cfg, warnings, unusable := config.Load(o.file)
	if _, err := e.report(cfg, warnings, unusable); cfg == nil {
		return err
	}
	// The loops continue after the first signal, so that the shutdown can be ordered.
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(stop))
	defer cancel(nil)

	kernel := &ipvs.Table{}
	defer kernel.Close()
	if err := openKernel(ctx, kernel, cfg); err != nil {
		return err
	}
	metrics := api.NewMetrics(version)
	var d *director.Director
	keeper := vip.New(log)
	excuse := keeper.Excuse
	observe := func(id checker.ID, r checker.Result) {
		if virtual := d.VirtualOf(id); virtual != "" { // otherwise the check belongs to a [[cluster.track]]
			metrics.ObserveCheck(virtual, r.Duration.Seconds())
		}
	}
	checks := checker.New(checker.Options{
		Log: log, Path: director.CheckPath(kernel), Observe: observe, Excuse: func(began time.Time) string { return excuse(began) },
	})
	happened := event.New(event.Options{Dir: cfg.Director.StateDir, Log: log})
	lists := discovery.New(cfg.Director.StateDir, log)
	parts := director.Options{Kernel: kernel, Checks: checks, Log: log, Version: version, Journal: happened, Discovery: lists, SNAT: snat.Apply}
	parts.WatchNetwork = true
	parts.Firewall = firewall.NewKeeper(log)
	if unusable != nil {
		log.Error("starting in spite of these errors, because they concern only checks and notifications; a reload is refused until they are fixed")
		parts.FileError = unusable.Error()
	}
	parts.Addresses = member.Single{Keeper: keeper}
	release := keeper.Release
	var m *member.Member // nil for a single director, which always holds the virtual addresses
	if cfg.Cluster != nil {
		if m, err = member.NewMember(cfg, kernel, happened, log); err != nil {
			return err
		}
		parts.Addresses, parts.Cluster, release, excuse = m, m, m.Stop, m.Excuse
	} else if err := member.RemoveResetFilters(); err != nil {
		log.Warn("filters of an earlier standby may be left", "err", err)
	}
	rounds := doctor.NewPeriodicCheck(log, metrics.Registerer(), func(ctx context.Context, wire bool) doctor.Facts {
		return doctor.ThisMachine.Gather(ctx, doctor.Request{Config: d.Config(), PID: os.Getpid(), Network: wire})
	})
	parts.Doctor = rounds.Status
	d = director.New(cfg, parts)
	_, reals := d.CountReals() // with those of included files and the last known discovered ones
	limitMemory(reals)
	server, err := api.Listen(d, metrics, api.Options{Log: log, Socket: o.socket, HTTP: cfg.HTTP.Listen, Journal: happened})
	if err != nil {
		return err
	}
	prepare := func(ctx context.Context, next *config.Config) error {
		if err := openKernel(ctx, kernel, next); err != nil {
			return err
		}
		return server.SetHTTPAddress(next.HTTP.Listen)
	}
	reloader := reload.New(reload.Options{File: o.file, Running: cfg, Director: d, Prepare: prepare, Log: log})
	commands := api.Commands{
		Apply: reloader.Apply, Confirm: reloader.Confirm, Rollback: reloader.Rollback, Override: d.Override, ChangeReal: d.ChangeReal,
		Probe: func(ctx context.Context, request api.ProbeRequest, w io.Writer) (unhealthy int, err error) {
			return probe(ctx, d.Config(), kernel, request, w)
		},
	}
	var files *rollout.Rollout
	if m != nil {
		commands.Failover, commands.Rotate, commands.Withdraw = m.Failover, m.Rotate, d.Withdraw
		files = rollout.New(rollout.Options{File: o.file, Name: cfg.Cluster.Name, Reloader: reloader, Peers: m, Notes: d.SetFileNotes, Log: log})
		commands.ApplyAll, commands.Confirm, commands.Rollback = files.Apply, files.Confirm, files.Rollback
	}
	server.Handle(commands)
	log.Info("starting", "version", version, "file", cfg.File, "virtuals", len(cfg.Virtuals), "pid", os.Getpid())

	var loops, addresses sync.WaitGroup
	stopOnError := func(name string, err error) { // the first error stops all loops
		if err != nil {
			cancel(fmt.Errorf("%s: %w", name, err))
		}
	}
	run := func(name string, loop func(context.Context) error) { loops.Go(func() { stopOnError(name, loop(ctx)) }) }
	// The cluster member ends last: hooks and mail may take longer than the lifetime of the addresses that it renews.
	renewing, stopRenewing := context.WithCancel(context.WithoutCancel(ctx))
	// afterTable starts a loop when the kernel's table is programmed.
	afterTable := func(name string, loop func(context.Context) error) {
		run(name, func(ctx context.Context) error {
			select {
			case <-d.Programmed():
				return loop(ctx)
			case <-ctx.Done():
				return nil
			}
		})
	}
	run("checker", checks.Run)
	run("discovery", lists.Run)
	run("director", d.Run)
	run("api", server.Run)
	// No address is added before the table is programmed, so that no client arrives too early.
	if m == nil {
		afterTable("addresses", keeper.Run)
	} else {
		run("rollout", files.Run)
		run("hooks", m.Hooks.Run)
		addresses.Go(func() { stopOnError("addresses", m.Run(renewing)) })
		afterTable("addresses", func(context.Context) error { m.Programmed(); return nil })
	}
	run("doctor", func(ctx context.Context) error { return rounds.Run(ctx, d.Programmed()) })
	afterTable("notify", func(ctx context.Context) error { return notify(ctx, d, log) })

	if reloader.Run(ctx, stop) {
		log.Info("stopping for a restart, addresses and table stay")
		cancel(fmt.Errorf("restart: %w", context.Canceled)) // with a cause, clean_stop has no effect
	} else if context.Cause(ctx) == nil {
		notifySystemd(daemon.SdNotifyStopping)
		log.Info("stopping")
		stopping, done := context.WithTimeout(ctx, 5*time.Second)
		if err := release(stopping); err != nil {
			log.Warn("releasing the addresses failed", "err", err)
		}
		done()
	}
	cancel(nil)
	loops.Wait()
	stopRenewing()
	addresses.Wait()
	if err := context.Cause(ctx); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	log.Info("stopped")
	return nil
}

// openKernel opens the kernel's IPVS table if the configuration has virtual services. Without
// them, the kernel needs no IPVS.
func openKernel(ctx context.Context, kernel *ipvs.Table, cfg *config.Config) error {
	if len(cfg.Virtuals) == 0 {
		return nil
	}
	return kernel.Open(ctx)
}

// logger returns a logger for standard error. It omits the time if the output goes to the
// systemd journal, which adds its own.
func (e *env) logger(o daemonOptions) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.logLevel)); err != nil {
		return nil, fmt.Errorf("--log-level %s: not debug, info, warn or error", o.logLevel)
	}
	opts := &slog.HandlerOptions{Level: level}
	if journaled, _ := journal.StderrIsJournalStream(); journaled && e.stderr == os.Stderr {
		opts.ReplaceAttr = func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}
	}
	switch o.logFormat {
	case "text":
		return slog.New(slog.NewTextHandler(e.stderr, opts)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(e.stderr, opts)), nil
	}
	return nil, fmt.Errorf("--log-format %s: not text or json", o.logFormat)
}
