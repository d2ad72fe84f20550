package main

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
	"github.com/ipvsd/ipvsd/cmd/ipvsd/internal/shadow"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/config/convert"
	"github.com/ipvsd/ipvsd/director/config/convert/ldirectord"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/ipvs"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// runShadow is `ipvsd director --shadow`. It shares no code with directorProcess that writes: the director gets a table in memory
// and none of the parts for addresses, the cluster and the firewall. The kernel's table is only passed on as a function that reads.
func (e *env) runShadow(stop context.Context, o daemonOptions) error {
	log, err := e.logger(o)
	if err != nil {
		return err
	}
	log = log.With("shadow", true)
	cfg, err := e.report(loadShadow(stop, o.file))
	if err != nil {
		return err
	}
	var kernel ipvs.Table // not opened, which would load the module
	defer kernel.Close()
	have, err := kernel.ReadState(stop)
	if err != nil {
		return fmt.Errorf("read the kernel's table: %w", err)
	}
	start := table.State{} // as at a real switch, the director adopts what the kernel has
	for _, v := range cfg.Virtuals {
		if entry, ok := have[v.Service.ServiceKey]; ok {
			start[v.Service.ServiceKey] = entry
		}
	}
	d := &shadow.Director{Table: shadow.NewTable(start.Clone()), ReadKernel: kernel.ReadState, Log: log}
	metrics, journal, lists := api.NewMetrics(version), event.New(event.Options{Log: log}), discovery.New("", log)
	checks := checker.New(checker.Options{Log: log, Path: refuseCheckPath, Observe: func(id checker.ID, r checker.Result) {
		if virtual := d.VirtualOf(id); virtual != "" {
			metrics.ObserveCheck(virtual, r.Duration.Seconds())
		}
	}})
	d.Director = director.New(cfg, director.Options{Kernel: d.Table, Checks: checks, Log: log, Version: version, Journal: journal, Discovery: lists})
	server, err := api.Listen(d, metrics, api.Options{Log: log, Socket: o.socket, HTTP: cfg.HTTP.Listen, Journal: journal})
	if err != nil {
		return err
	}
	server.Handle(shadowCommands(d))
	log.Info("starting as a shadow: all changes are made to a table in memory", "version", version, "file", cfg.File, "pid", os.Getpid())

	ctx, cancel := signal.NotifyContext(stop, syscall.SIGUSR2) // the unit's signal for a restart
	defer cancel()
	loops := []func(context.Context) error{
		checks.Run, lists.Run, d.Run, d.Compare, server.Run,
		func(ctx context.Context) error { return reloadShadow(ctx, d, o.file) },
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
	running.Wait()
	summary := &renderer{opts: renderFor(e.stdout)}
	summary.shadow(new(d.Report()))
	_, err = e.stdout.Write(summary.out.Bytes())
	return errors.Join(append(errs, err)...)
}

func refuseCheckPath(context.Context, checker.Spec) error {
	return errors.New(`a director with --shadow can't check with path = "vip"`)
}

// shadowCommands refuses the commands that change something: an operator must not believe that a server is drained.
func shadowCommands(d *shadow.Director) api.Commands {
	const refusal = "this director runs with --shadow and changes nothing; SIGHUP makes it read its file again"
	noReload := func(context.Context, reload.Request) (reload.Result, error) {
		return reload.Result{Error: refusal}, nil
	}
	return api.Commands{
		Apply: noReload, Confirm: noReload, Rollback: noReload,
		Override: func(context.Context, override.Request) override.Response { return override.Response{Error: refusal} },
		ChangeReal: func(context.Context, override.RealRequest, int) override.Response {
			return override.Response{Error: refusal}
		},
		Probe: func(ctx context.Context, request api.ProbeRequest, w io.Writer) (int, error) {
			return probe(ctx, d.Config(), new(ipvs.Table), request, w)
		},
	}
}

// reloadShadow reads the file again at SIGHUP, and with autoreload when it has changed. Package reload would write to the
// file's directory, which may be that of another director.
func reloadShadow(ctx context.Context, d *shadow.Director, file string) error {
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	read := func() string {
		f, _ := host.ReadFile(file, host.ReadOptions{Limit: config.MaxFile}) // loadShadow reports errors
		return string(f.Data)
	}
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
			if last, why = read(), "the file changed"; last == loaded || last != before { // it may be incomplete
				continue
			}
		}
		loaded = read()
		if cfg, _, err := loadShadow(ctx, file); err != nil {
			d.Log.Error("reload refused, the running file stays", "why", why, "err", err)
			d.RejectReload(ctx, err, why)
		} else {
			d.Log.Info("reload", "why", why, "hash", cfg.Hash)
			d.Reload(ctx, cfg, why)
		}
	}
}

// loadShadow reads a file of ipvsd, ldirectord or keepalived.
func loadShadow(ctx context.Context, path string) (cfg *config.Config, warnings []config.Warning, err error) {
	f, err := host.ReadFile(path, host.ReadOptions{Limit: config.MaxFile})
	switch file := (convert.File{Name: path, Data: f.Data}); {
	case err != nil:
		return nil, nil, config.Unreadable(path, err)
	case ldirectord.IsFile(path, f.Data):
		cfg, warnings, err = ldirectord.Loader{Listen: "127.0.0.1:9117"}.LoadText(path, f.Data)
	case convert.Detect(file) == convert.Keepalived:
		cfg, warnings, err = loadKeepalived(ctx, file)
	default:
		// What is missing on this machine needs no cure yet if it is the cluster key or a hook, and else shows as a difference.
		cfg, warnings, err = config.ParseText(path, f.Data)
	}
	if err != nil {
		return nil, warnings, err
	}
	if cfg, err = shadow.Harmless(cfg); err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return cfg, warnings, err
}

// loadKeepalived imports a file in memory. What the import drops becomes a warning.
func loadKeepalived(ctx context.Context, file convert.File) (*config.Config, []config.Warning, error) {
	opts := convert.Lookups(ctx)
	opts.Read = func(path string) ([]byte, error) {
		f, err := host.ReadFile(path, host.ReadOptions{Limit: config.MaxFile})
		return f.Data, err
	}
	result := importers[convert.Keepalived]([]convert.File{file}, opts)
	var warnings []config.Warning
	for _, n := range result.Notes {
		if n.Dropped {
			warnings = append(warnings, config.Warning{File: n.File, Line: n.Line, Text: host.Message(n.Text)})
		}
	}
	cfg, _, err := config.Parse(file.Name, result.TOML())
	return cfg, warnings, err
}
