package ldcommand

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/BurntSushi/toml"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/ldlog"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/ldirectord"
	"github.com/ipvsd/ipvsd/director/daemon"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// firstChecksLimit is how long a start waits for the first checks. A real server that doesn't answer must not delay
// the address that a cluster manager adds next.
const firstChecksLimit = time.Second

// placeholderLimit is how long a start waits for a hash scheduler that would refuse some clients.
const placeholderLimit = 2 * time.Second

// cfDirector adds to a director what an ldirectord.cf asks for besides the table: the log, monitor files, mail, and
// the instances of execute=. It stands between the reloader and the director.
type cfDirector struct {
	file       string
	stateDir   string // "": the default
	log        *ldlog.Log
	own        *slog.Logger // for ipvsd's own messages
	needsFiles bool         // a log or monitor file that can't be opened is an error of the configuration
	greeting   string       // the end of the first line
	action     string       // by which the director was started
	version    string       // of ipvsd
	started    func()       // called when clients can be served; may be nil

	reload.Director
	reporter *ldlog.Reporter
	executed executed
	beside   besideFile // as last read without an error
}

// besideFile has the settings in FILE.toml, for which ldirectord has no keys.
type besideFile struct {
	HTTP     struct{ Listen string }
	Director struct {
		Watch *bool `toml:"watch_between_checks"`
	}
}

// load reads the configuration file for a reload.
func (cf *cfDirector) load(path string) (*config.Config, []config.Warning, error) {
	return cf.read(path, false)
}

// LoadAtStart is like load, but may return a configuration with an error; see ldirectord.Loader.Starting.
func (cf *cfDirector) LoadAtStart(path string) (*config.Config, []config.Warning, error) {
	return cf.read(path, true)
}

// read reads the configuration file, and the settings in the file beside it.
func (cf *cfDirector) read(path string, starting bool) (*config.Config, []config.Warning, error) {
	beside, besideErr := readBesideFile(path+".toml", readSmallFile)
	if besideErr == nil {
		cf.beside = beside
	}
	cfg, warnings, err := ldirectord.Loader{StateDir: cf.stateDir, Listen: cf.beside.HTTP.Listen, Starting: starting}.Load(path)
	if besideErr != nil { // clients don't need metrics
		warnings = append(warnings, config.Warning{File: path + ".toml", Text: "not used: " + besideErr.Error()})
	}
	if watch := cf.beside.Director.Watch; cfg != nil && watch != nil && !*watch {
		cfg.Director.OnlyChecks = true
	}
	if cfg != nil && cf.needsFiles {
		if err := ldlog.CheckFiles(cfg); err != nil {
			return nil, warnings, err
		}
	}
	return cfg, warnings, err
}

func readSmallFile(path string) ([]byte, error) {
	f, err := safefile.ReadFile(path, safefile.ReadOptions{Limit: 64 << 10})
	return f.Data, err
}

// readBesideFile reads a file that has no other keys. It may be missing.
func readBesideFile(path string, read func(string) ([]byte, error)) (file besideFile, _ error) {
	data, err := read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return file, nil
	} else if err != nil {
		return file, err
	}
	text, err := escape.Text(data)
	if err != nil {
		return file, err
	}
	keys, err := toml.Decode(string(text), &file)
	if err != nil {
		return file, err
	}
	if unknown := keys.Undecoded(); len(unknown) > 0 {
		return file, fmt.Errorf("%s: only listen in [http] and watch_between_checks in [director] can be set here",
			escape.Excerpt(unknown[0].String()))
	}
	if file.HTTP.Listen == "" {
		return file, nil
	}
	_, _, err = config.Parse(path, text)
	return file, err
}

// Begin logs the start and creates the reporter. It returns a context that also ends at SIGQUIT. end must be called
// with the result of the director.
func (cf *cfDirector) Begin(ctx context.Context, cfg *config.Config, kernel table.Kernel) (stop context.Context, end func(error)) {
	stop, release := signal.NotifyContext(ctx, syscall.SIGQUIT)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGUSR2)
	cf.log.Failed = func(err error) { cf.own.Warn("can't write the log or a monitorfile", "err", err) }
	cf.log.Use(cfg.Ldirectord)
	cf.log.Printf("Starting %s %s", ldlog.Version, cf.greeting)
	cf.executed = executed{file: cf.file, log: cf.own}
	cf.reporter = ldlog.NewReporter(kernel, cf.log, cf.own, cf.version)
	cf.reporter.Use(ctx, cfg, config.Starting)

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var writers sync.WaitGroup
	writers.Go(func() { cf.log.Run(ctx) })
	writers.Go(func() { _ = worker.SideJob("mail").Run(ctx, cf.reporter.Mailer.Run) }) // it returns nil
	return stop, func(err error) {
		defer release()
		defer signal.Stop(signals)
		cancel()
		select {
		case sig := <-signals:
			if sig != syscall.SIGUSR2 {
				cf.executed.change(nil, "stop")
			}
			name := strings.TrimPrefix(unix.SignalName(sig.(syscall.Signal)), "SIG")
			cf.log.Printf("Linux Director Daemon terminated on signal: %s", name)
		default:
		}
		if err != nil {
			cf.log.Printf("Exiting with exit_status %d: %v", exitFailed, err)
		}
		writers.Wait()
		cf.log.Flush()
	}
}

// NewFormat returns what `ipvsd director` needs for an ldirectord.cf.
func NewFormat(file string, own *slog.Logger, o Options) daemon.Format {
	path, _ := filepath.Abs(file) // without a working directory, the file can't be read
	return &cfDirector{
		file: path, log: ldlog.New(filepath.Base(file), o.Stdout), own: own,
		greeting: foregroundGreeting(), action: "start", version: o.Version,
	}
}

func foregroundGreeting() string { return fmt.Sprintf("with pid: %d", os.Getpid()) }

// Programmed must be called when the table was programmed for the first time.
func (cf *cfDirector) Programmed(ctx context.Context, cfg *config.Config) {
	began, limit := time.Now(), time.After(firstChecksLimit)
	cf.executed.change(cfg.Ldirectord.Execute, strings.TrimPrefix(cf.action, "try-"))
	select {
	case <-cf.reporter.Settled():
	case <-limit:
	case <-ctx.Done():
		return
	}
	for cf.reporter.HasPlaceholders() && time.Since(began) < placeholderLimit {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return
		}
	}
	if cf.started != nil {
		cf.log.Flush()
		cf.started()
	}
}

// PrepareDirector puts the reporter between the director and the kernel. It leaves nftables and the filters alone: they
// may be those of another director on this machine.
func (cf *cfDirector) PrepareDirector(cfg *config.Config, parts *director.Options) *config.Config {
	parts.Kernel, parts.SNAT, parts.Marks, parts.Firewall = cf.reporter, nil, nil, nil
	parts.OnSuspension = cf.reporter.Suspension
	parts.Failures = cf.reporter.Mailer.Failures
	return withoutMail(cfg)
}

// PrepareReloader puts cf between the reloader and the director.
func (cf *cfDirector) PrepareReloader(o *reload.Options) {
	cf.Director = o.Director
	o.Director, o.Load, o.Changed = cf, cf.load, cf.changedOnDisk
}

func (cf *cfDirector) Observe(id checker.ID, r checker.Result) { cf.reporter.Observe(id, r) }

func (cf *cfDirector) Stopping() { cf.reporter.Stopping() }

// withoutMail returns the configuration for the director, whose mail would repeat that of the reporter.
func withoutMail(cfg *config.Config) *config.Config {
	quiet := *cfg
	quiet.Email.Only = nil
	return &quiet
}

func (cf *cfDirector) changedOnDisk(reloads bool) {
	cf.log.Printf("Configuration file '%s' has changed on disk", cf.file)
	if reloads {
		cf.log.Printf(" - reread new configuration")
	} else {
		cf.log.Printf(" - ignore new configuration")
	}
}

func (cf *cfDirector) logSignal(why string) {
	if why == "SIGHUP" {
		cf.log.Printf("Reloading Linux Director Daemon config on signal")
	}
}

// Reload implements reload.Director.
func (cf *cfDirector) Reload(ctx context.Context, cfg *config.Config, why string) {
	cf.logSignal(why)
	cf.reporter.Use(ctx, cfg, config.Reloading)
	cf.Director.Reload(ctx, withoutMail(cfg), why)
	cf.executed.change(cfg.Ldirectord.Execute, "reload")
}

// RejectReload implements reload.Director.
func (cf *cfDirector) RejectReload(ctx context.Context, err error, why string) {
	cf.logSignal(why)
	for _, line := range ldlog.Problems(cf.file, err) {
		cf.log.Printf("%s", line)
	}
	cf.Director.RejectReload(ctx, err, why)
}
