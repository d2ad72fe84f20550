// Package ldcommand is the command ldirectord. It owns its arguments, actions, messages and exit statuses, which are those of
// the original, and how its daemon detaches. It adds to package daemon what an ldirectord.cf asks for besides the table.
package ldcommand

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/ldlog"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/ldirectord"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/round/expire"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// The exit statuses of ldirectord besides 0.
const (
	exitFailed    = 1 // for status: the pid file is stale
	exitFileError = 2
	exitStopped   = 3
	exitUsage     = 255
)

// stopLimit is how long a daemon has to end before it is killed. Pacemaker's agent suggests 15 s for a stop.
const stopLimit = 9 * time.Second

// originalStopLimit is how long a start waits to see whether the original's daemon is ending. The original's stop only sends
// a signal, and nothing shows that the daemon has received it.
const originalStopLimit = 2 * time.Second

const ldirectordUsage = `Usage:
    ldirectord [-d|--debug] [--] [configfile] start | stop | restart |
    try-restart | reload | force-reload | status

    ldirectord [-h|-?|--help|-v|--version]
`

// Help is the help text of the command.
const Help = `Does what the command ldirectord does, with ipvsd as the daemon. A symbolic link
to ipvsd with the name ldirectord does the same.

FILE is searched in /etc/ha.d, in /etc/ha.d/conf, and then as it is written; the
default is ldirectord.cf. Each file has a daemon of its own. ACTION is one of:
  start         start the daemon; return when the IPVS table is programmed
  stop          end the daemon, which removes its virtual services
  restart       replace the daemon, also the original one; traffic continues
  try-restart   restart, if the daemon is running
  reload        make the daemon read the file again; force-reload is the same
  status        print the state of the daemon, and errors of the file

With -d or --debug the daemon stays in the foreground and logs to standard
error. For metrics and the dashboard, write listen = "127.0.0.1:9117" below
[http] in FILE.toml, such as
/etc/ha.d/ldirectord.cf.toml.

Exit status: 0 done; 1 failed, no such file, or a stale pid file; 2 the file has
an error; 3 the daemon is stopped (status); 255 wrong arguments.`

// Options are the streams and the version of the program that acts as ldirectord.
type Options struct {
	Stdout, Stderr io.Writer
	Version        string
}

// ldirectordArgs is a command line of ldirectord.
type ldirectordArgs struct {
	debug, help, version bool
	file, action         string // file is "" if there is none
}

// parseLdirectordArgs reads options only before the first other argument. Like ldirectord, it ignores arguments after
// the action.
func parseLdirectordArgs(args []string) (a ldirectordArgs, err error) {
	options := map[string]*bool{
		"d": &a.debug, "debug": &a.debug, "h": &a.help, "?": &a.help, "help": &a.help, "v": &a.version, "version": &a.version,
	}
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' {
		word := args[0]
		if args = args[1:]; word == "--" {
			break
		}
		names := strings.Split(word[1:], "")
		if long, ok := strings.CutPrefix(word, "--"); ok {
			names = []string{strings.ToLower(long)}
		}
		for _, name := range names {
			if options[name] == nil {
				return a, fmt.Errorf("Unknown option: %s", escape.Excerpt(name)) //lint:ignore ST1005 it is ldirectord's text
			}
			*options[name] = true
		}
	}
	if len(args) > 1 {
		a.file, args = args[0], args[1:]
	}
	if len(args) > 0 && slices.Contains(instance.Actions, args[0]) {
		a.action = args[0]
	}
	return a, nil
}

// Run carries out a command line of ldirectord and returns the exit status.
func Run(ctx context.Context, args []string, o Options) int {
	a, err := parseLdirectordArgs(args)
	switch {
	case err != nil:
		fmt.Fprintln(o.Stderr, err)
	case a.help:
		fmt.Fprintf(o.Stdout, "%s\n%s\n", ldirectordUsage, Help)
		return 0
	case a.version:
		fmt.Fprintf(o.Stdout, "%s\nThis is ipvsd %s, in place of ldirectord.\n", ldlog.Version, o.Version)
		return 0
	case a.action != "":
		return (&ldirectordCall{Options: o, ldirectordArgs: a, Instance: instance.New(a.file)}).run(ctx)
	}
	fmt.Fprint(o.Stdout, ldirectordUsage)
	return exitUsage
}

// ldirectordCall is one action on one instance.
type ldirectordCall struct {
	Options
	ldirectordArgs
	instance.Instance
}

func (c *ldirectordCall) run(ctx context.Context) int {
	if slices.Contains(executedBy(), c.Abs) {
		return 0 // files that execute each other
	}
	if starter := takeStarter(); starter != nil {
		return c.runDetached(ctx, starter)
	}
	keepRunning := worker.ExitAfterSignal(ctx)
	defer keepRunning()
	daemon, stale := c.Find()
	if c.action == "start" && daemon.IsOriginal() && daemon.AwaitEnd(originalStopLimit) {
		daemon, stale = c.Find()
	}
	running := daemon.PID != 0
	switch {
	case c.action == "status":
		return c.status(daemon, stale)
	case c.action == "stop":
		c.checkSyntax(false) // only prints: after a failed stop, Pacemaker would fence the node
		if stale {
			c.cleanUpAfterKill()
		}
		return c.exit(c.stop(ctx, daemon))
	}
	settings, status := c.checkSyntax(false)
	switch {
	case status != 0:
		return status
	case c.action == "start" && running && settings.Supervised:
		return 0
	case c.action == "start" && running:
		return c.exit(c.WritePIDFiles(daemon.PID)) // systemd needs the one with its name
	case c.action == "try-restart" && !running:
		return 0
	case strings.HasSuffix(c.action, "reload") && !running:
		log := c.newLog()
		log.Use(settings)
		log.Printf("ldirectord is stopped for %s", c.Path)
		log.Flush()
		return exitFailed
	case running || stale:
		if status := c.prepareFor(ctx, daemon); status != 0 || strings.HasSuffix(c.action, "reload") {
			return status
		}
	}
	if c.debug || settings.Supervised {
		keepRunning()
		return c.runDaemon(ctx, nil)
	}
	return c.detach()
}

func (c *ldirectordCall) newLog() *ldlog.Log {
	log := ldlog.New(c.Name, c.Stdout)
	if c.debug {
		log.Debug = c.Stderr
	}
	return log
}

// exit prints an error and returns the exit status.
func (c *ldirectordCall) exit(err error) int {
	if err == nil {
		return 0
	}
	if _, ok := errors.AsType[config.Errors](err); ok {
		fmt.Fprintln(c.Stderr, strings.Join(ldlog.Problems(c.Path, err), "\n"))
		return exitFileError
	}
	if errors.Is(err, os.ErrPermission) && os.Geteuid() != 0 {
		err = fmt.Errorf("%w; use root", err)
	}
	fmt.Fprintf(c.Stderr, "ldirectord %s: %v\n", c.action, err)
	return exitFailed
}

// checkSyntax prints the errors for which ldirectord would reject the file, and returns their exit status.
func (c *ldirectordCall) checkSyntax(resolve bool) (settings *config.Ldirectord, status int) {
	if !c.Found {
		fmt.Fprintf(c.Stderr, "Config file %s not found\n", c.File)
		return new(config.Ldirectord), exitFailed
	}
	f, err := safefile.ReadFile(c.Path, safefile.ReadOptions{Limit: config.MaxFile})
	if err != nil {
		return new(config.Ldirectord), c.exit(config.Errors{{Text: "can not open file: " + err.Error()}})
	}
	settings, err = ldirectord.Check(c.Path, f.Data, resolve)
	return settings, c.exit(err)
}

// load keeps root's rights, as the daemon does. It returns what a start would use, possibly with an error.
func (c *ldirectordCall) load() (*config.Config, error) {
	cfg, _, err := ldirectord.Loader{Starting: true}.Load(c.Path)
	return cfg, err
}

// status says "running" for a running daemon whatever its file is, so that a typing error or a failure of DNS
// causes no failover.
func (c *ldirectordCall) status(daemon instance.Process, stale bool) int {
	settings, status := c.checkSyntax(daemon.PID == 0)
	switch {
	case daemon.PID != 0:
		fmt.Fprintf(c.Stderr, "ldirectord for %s is running with pid: %d\n", c.Path, daemon.PID)
		for _, other := range settings.Execute {
			cmd := executeCommand(c.Abs, other, "status")
			cmd.Stdout, cmd.Stderr = c.Stdout, c.Stderr
			_ = cmd.Run() // its state doesn't count for ours
		}
		return 0
	case status != 0:
		return status
	case stale:
		fmt.Fprintf(c.Stderr, "ldirectord stale pid file %s for %s\n", c.PIDFile(), c.Path)
		status = exitFailed
	}
	fmt.Fprintf(c.Stdout, "ldirectord is stopped for %s\n", c.Path)
	return cmp.Or(status, exitStopped)
}

// prepareFor makes sure that a daemon can use the file. Then it signals the running one to reload, or ends it so that
// its table stays.
func (c *ldirectordCall) prepareFor(ctx context.Context, daemon instance.Process) (status int) {
	cfg, err := c.load()
	reload := strings.HasSuffix(c.action, "reload")
	if cfg != nil && daemon.PID == 0 { // there is no daemon that could do better
		err = nil
	}
	if err == nil && !c.debug {
		err = ldlog.CheckFiles(cfg)
	}
	switch {
	case reload && daemon.IsOriginal(): // which can run more kinds of checks
		return c.exit(daemon.Signal(syscall.SIGHUP))
	case reload && err == nil:
		return c.exit(api.ReloadBySignal(ctx, socketOfDaemon(ctx, c.Socket(), daemon.PID), daemon.Signal))
	case err != nil:
		return c.exit(err)
	case daemon.PID == 0:
		instance.KillWorkers(daemon, serviceIDs(cfg))
		return 0
	}
	return c.exit(c.endForRestart(daemon, serviceIDs(cfg)))
}

func serviceIDs(cfg *config.Config) (services []string) {
	for _, v := range cfg.Virtuals {
		services = append(services, ldlog.ServiceID(v.Service.ServiceKey))
	}
	return services
}

// cleanUpAfterKill removes the pid files of a killed daemon, and ends its workers, which a start no longer looks for then.
func (c *ldirectordCall) cleanUpAfterKill() {
	if instance.OriginalRuns() { // otherwise a stop need not wait for DNS
		if cfg, _ := c.load(); cfg != nil {
			instance.KillWorkers(instance.Process{}, serviceIDs(cfg))
		}
	}
	c.undoExpiry()
	c.RemoveStalePIDFiles()
}

// undoExpiry removes the shields of a killed daemon, and returns its sysctls. It has neither beside another program's services.
func (c *ldirectordCall) undoExpiry() {
	if err := expire.CleanUp(context.Background(), func(table.ServiceKey) bool { return true }); err != nil {
		fmt.Fprintf(c.Stderr, "ldirectord %s: cannot remove the shields of a killed daemon: %v\n", c.action, err)
	}
}

// endForRestart ends a daemon so that its table stays. The original is killed, with its workers and those for services.
func (c *ldirectordCall) endForRestart(daemon instance.Process, services []string) error {
	if !daemon.IsOriginal() {
		_, err := c.end(daemon, syscall.SIGUSR2)
		return err
	}
	if err := daemon.Signal(syscall.SIGSTOP); err != nil { // it would replace its workers
		return err
	}
	instance.KillWorkers(daemon, services)
	_, err := c.end(daemon, syscall.SIGKILL)
	return err
}

// end sends a signal to the daemon and waits for its end. It kills a daemon that doesn't react.
func (c *ldirectordCall) end(daemon instance.Process, sig syscall.Signal) (killed bool, err error) {
	if err := cmp.Or(daemon.Signal(sig), daemon.Signal(syscall.SIGCONT)); err != nil {
		return false, err
	}
	if killed = !daemon.AwaitEnd(stopLimit); killed {
		fmt.Fprintf(c.Stderr, "ldirectord %s: killing pid %d, which has not ended within %v\n", c.action, daemon.PID, stopLimit)
		instance.KillWorkers(daemon, nil)
		if daemon.Signal(syscall.SIGKILL) != nil || !daemon.AwaitEnd(500*time.Millisecond) {
			return true, fmt.Errorf("pid %d can't be killed", daemon.PID)
		}
		c.undoExpiry()
	}
	instance.RemovePIDFiles(daemon.PID)
	return killed, nil
}

func (c *ldirectordCall) stop(ctx context.Context, daemon instance.Process) error {
	if daemon.PID == 0 {
		return nil
	}
	killed, err := c.end(daemon, syscall.SIGTERM)
	if killed && err == nil {
		if err := c.removeServices(ctx); err != nil {
			fmt.Fprintf(c.Stderr, "ldirectord stop: its virtual services stay in the kernel: %v\n", err)
		}
	}
	return err
}

// removeServices does what a killed daemon has not done.
func (c *ldirectordCall) removeServices(ctx context.Context) error {
	cfg, err := c.load()
	if cfg == nil {
		return err
	}
	kernel, err := ipvs.Open(ctx)
	if err != nil {
		return err
	}
	defer kernel.Close()
	var steps []table.Step
	for _, v := range cfg.Virtuals {
		if !cfg.StaysAtStop(v.Service.ServiceKey) {
			steps = append(steps, table.Step{Op: table.DeleteService, Service: table.Service{ServiceKey: v.Service.ServiceKey}})
		}
	}
	return errors.Join(slices.DeleteFunc(kernel.Do(ctx, steps), func(err error) bool { return errors.Is(err, table.ErrNoService) })...)
}

// EndDaemons ends those of the processes that still are daemons. Their tables stay.
func EndDaemons(pids []string, o Options) (err error) {
	c := &ldirectordCall{Options: o, ldirectordArgs: ldirectordArgs{action: "restart"}}
	for _, d := range instance.Daemons() {
		if slices.Contains(pids, strconv.Itoa(d.PID)) {
			err = errors.Join(err, c.endForRestart(d.Process, nil))
		}
	}
	c.undoExpiry() // a daemon may have been killed earlier
	return err
}

// socketOfDaemon returns the control socket of an ldirectord daemon. It is not the expected one if the daemon was started
// with another path to its file.
func socketOfDaemon(ctx context.Context, expected string, pid int) string {
	if !api.IsClosed(expected) {
		return expected
	}
	open := slices.DeleteFunc(instance.Sockets(), api.IsClosed)
	hasPID := func(st *status.Status) bool { return st.PID == pid }
	return append(api.Having(ctx, open, status.Part{}, hasPID), expected)[0]
}
