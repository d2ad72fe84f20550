package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/render"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/daemon"
	"github.com/ipvsd/ipvsd/director/status"
)

func newDirectorCommand(e *env) *cobra.Command {
	var o daemonOptions
	c := &cobra.Command{
		Use:   "director [-c FILE]",
		Short: "Run the daemon, which checks real servers and controls IPVS",
		Long: `Runs in the foreground and logs to standard error. Signals:
  SIGHUP           reload the configuration; if it has errors, the running one stays
  SIGTERM, SIGINT  stop: remove the VIPs, so that another director takes them; the
                   IPVS table stays unless [director] clean_stop = true
  SIGUSR2          stop for a restart: VIPs and IPVS table stay, and traffic continues`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.shadow {
				return e.runShadow(cmd.Context(), o)
			}
			return e.runDirector(cmd.Context(), o)
		},
	}
	fileFlag(c, &o.file)
	socketFlag(c, &o.socket)
	c.Flags().StringVar(&o.logFormat, "log-format", "text", "text or json")
	c.Flags().StringVar(&o.logLevel, "log-level", "info", "debug, info, warn or error")
	c.Flags().BoolVar(&o.shadow, "shadow", false,
		"change nothing; report how the IPVS table would differ from that of a running ldirectord or keepalived")
	return c
}

type daemonOptions struct {
	file, socket, logFormat, logLevel string
	shadow                            bool
}

func (e *env) runDirector(stop context.Context, o daemonOptions) error {
	stderr := &logWriter{to: e.stderr}
	defer stderr.close()
	log, err := e.logger(stderr, o)
	if err != nil {
		return err
	}
	stderr.dropped = func(lines int) { log.Warn("log lines dropped, because writing to the log was blocked", "lines", lines) }
	daemon.PrepareStart(o.file, log)
	loaded := worker.ExitAfterSignal(stop) // the file may be a pipe
	defer loaded()
	p := &daemon.Process{Log: log, File: o.file, Socket: o.socket, Format: daemon.OwnFormat{Log: log}, Version: version, LogProblems: true}
	if isLdirectordFile(o.file) {
		p.Format = ldcommand.NewFormat(o.file, log, e.ldirectordOptions())
	}
	inOrder := *e
	inOrder.stderr = stderr
	if err := p.Load(stop, inOrder.report); p.Config == nil {
		return err
	}
	loaded()
	return p.Run(stop)
}

func (e *env) runShadow(stop context.Context, o daemonOptions) error {
	log, err := e.logger(e.stderr, o)
	if err != nil {
		return err
	}
	file := &shadowFile{path: o.file}
	return daemon.Shadow{
		Log: log, Socket: o.socket, Version: version,
		Print: func(s status.Shadow) error { return render.Shadow(e.stdout, s) },
		Load: func(ctx context.Context) (*config.Config, error) {
			cfg, err := e.report(file.load(ctx))
			e.noteRights(file.note)
			return cfg, err
		},
		Reload: file.reload,
		Read:   func() string { return string(file.read().text) },
	}.Run(stop)
}

// logger returns a logger for standard error. It omits the time if the output goes to the
// systemd journal, which adds its own.
func (e *env) logger(w io.Writer, o daemonOptions) (*slog.Logger, error) {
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
		return slog.New(slog.NewTextHandler(w, opts)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, opts)), nil
	}
	return nil, fmt.Errorf("--log-format %s: not text or json", o.logFormat)
}
