// Command ipvsd is a director for IPVS, the load balancer in the Linux kernel. See README.md.
//
// The files are named after the commands and have their flags, help and exit statuses. The director carries most commands
// out (packages api and director). The daemon is in director/daemon, and probe in director/daemon/probe. The packages below
// this one have the status text (render), and the commands adopt, clean, explain, init (initfile) and ldirectord (ldcommand).
// real.go changes real servers at run time, and realserver.go prepares a web server. The others:
//   - director.go: also the format of the daemon's log; log_writer.go: what happens while that log hangs
//   - main.go: the list of commands, and errors about wrong arguments; help.go: its groups, and the layout of each help text
//   - apply.go: also confirm and rollback; withdraw.go: also announce
//   - config.go: config check and reference, and how errors of the file are printed
//   - drain.go: also disable and enable, the progress of a drain with --wait, and names that the Tab key completes
//   - import.go: which importer reads a file
//   - plan_checks.go: the changed checks that `ipvsd plan` tries; reload_process.go: ExecReload of ipvsd.service
//   - config_check_rights.go: `ipvsd config check` reads files with the rights that systemd gives the director
//   - shadow_file.go: with whose rights --shadow reads a file and runs its checks (other commands: package rights)
//   - ldirectord_package.go: what the scripts of the packages need
//   - find_directors.go: which director a command means if instances of ldirectord run
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/advice"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/render"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/test/lab"
)

type env struct {
	stdout, stderr io.Writer
}

// exitError ends the program with the given exit status, without a message: the command has
// already printed everything.
type exitError struct{ code int }

func (*exitError) Error() string { return "" }

func main() {
	args := os.Args[1:]
	if ldcommand.IsProgramName() {
		args = append([]string{instance.Program}, args...)
	}
	os.Exit(run(&env{stdout: os.Stdout, stderr: os.Stderr}, args))
}

// run executes one command line and returns the exit status.
func run(e *env, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(args) > 0 && args[0] == instance.Program { // cluster managers call it all the time, and it needs no other command
		return ldcommand.Run(ctx, args[1:], e.ldirectordOptions())
	}
	root := newRootCommand(e)
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	root.SetArgs(args)
	c, _, _ := root.Find(args)
	if !slices.Contains(orderlyStop, c.Name()) {
		defer worker.ExitAfterSignal(ctx)()
	}
	e.foldOutput(c)
	err := unknownCommand(root, args)
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if err == nil {
		return 0
	}
	if errors.Is(err, api.ErrNoDaemon) {
		socket := ""
		if c.Flags().Changed("socket") {
			socket = c.Flag("socket").Value.String()
		}
		err = advice.WithoutDirector(err, c.CommandPath(), socket, hasOwnFile())
	}
	code := 1
	if exit, ok := errors.AsType[*exitError](err); ok {
		code = exit.code
	} else if slices.ContainsFunc(args, isPluginFlag) {
		return render.NagiosFailure(e.stdout, err)
	}
	if msg := err.Error(); msg != "" {
		fmt.Fprintf(e.stderr, "ipvsd: %s\n", msg)
	}
	return code
}

// printsText matches the commands whose standard output is plain text for people. The others print files, rules or
// log lines, or lay out their text themselves.
var printsText = regexp.MustCompile(`^ipvsd (explain|probe|drain|disable|enable|real|init|config check|plan|apply|confirm|rollback|` +
	`failover|withdraw|announce|cluster|realserver|adopt)\b`)

// foldOutput makes what a command prints for people fit the terminal.
func (e *env) foldOutput(c *cobra.Command) {
	if printsText.MatchString(c.CommandPath()) {
		e.stdout = terminal.Folding(e.stdout, terminal.Width(e.stdout))
	}
	if logs := c.Hidden || c.Name() == "director" || c.Name() == "discover"; !logs {
		e.stderr = terminal.Folding(e.stderr, terminal.Width(e.stderr))
	}
}

// orderlyStop are the commands that need time to stop after a signal, or must not be left half done.
var orderlyStop = []string{"director", "demo", "init", "setup", "teardown", lab.Command}

func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(terminal.Unfolded(w))
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

func newRootCommand(e *env) *cobra.Command {
	root := &cobra.Command{
		Use:           "ipvsd",
		Short:         "Load balancer for Linux: controls IPVS, the layer-4 load balancer in the kernel",
		Version:       version, // adds --version
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetOut(e.stdout)
	root.SetErr(e.stderr)
	root.SetHelpFunc(printHelp)
	root.AddCommand(
		newInitCommand(e),
		newDirectorCommand(e),
		newLdirectordCommand(e),
		newConfigCommand(e),
		withInstances(newPlanCommand(e)),
		withInstances(newApplyCommand(e)),
		newConfirmCommand(e),
		newRollbackCommand(e),
		newStatusCommand(e),
		newExplainCommand(e),
		newDrainCommand(e),
		newDisableCommand(e),
		newEnableCommand(e),
		withInstances(newRealCommand(e)),
		withInstances(newProbeCommand(e)),
		withInstances(newDoctorCommand(e)),
		newFirewallCommand(e),
		newDiscoverCommand(e),
		newFailoverCommand(e),
		newWithdrawCommand(e),
		newAnnounceCommand(e),
		newClusterCommand(e),
		newRealserverCommand(e),
		newAdoptCommand(e),
		newCleanCommand(e),
		newDemoCommand(e),
		newLabProcessCommand(),
		newReloadProcessCommand(),
		newDaemonsCommand(e),
		newVersionCommand(e),
	)
	setUsageErrors(root)
	return root
}

// otherNames has advice for the commands that users of other daemons try.
var otherNames = map[string]string{
	"reload":  `"ipvsd apply" loads the changed file, and prints its errors`,
	"check":   `"ipvsd config check" checks the configuration, and "ipvsd probe" the real servers`,
	"start":   `run "systemctl start ipvsd", or "ipvsd director" for the foreground`,
	"stop":    `run "systemctl stop ipvsd"`,
	"restart": `run "systemctl restart ipvsd"; "ipvsd apply" is enough to load a changed file`,

	// For these, cobra would suggest the opposite command.
	"undrain":    `"ipvsd enable" ends a drain`,
	"undisable":  `"ipvsd enable" brings a real server back`,
	"unwithdraw": `"ipvsd announce" ends a withdrawal`,
	"unannounce": `"ipvsd withdraw" keeps the VIPs away from a director`,
}

// unknownCommand returns an error if a group of commands is followed by an unknown name.
// Cobra would print the group's help and report success, so a script with a misspelled
// "config check" would accept every file. The same goes for "help" with an unknown name.
func unknownCommand(root *cobra.Command, args []string) error {
	if len(args) > 1 && args[0] == "help" {
		_, _, err := root.Find(args[1:])
		return cmp.Or(unknownCommand(root, args[1:]), err)
	}
	if len(args) > 0 && otherNames[args[0]] != "" {
		return fmt.Errorf("unknown command %q for \"ipvsd\"; %s", args[0], advice.OtherName(args[0], otherNames[args[0]]))
	}
	c, rest, err := root.Find(args)
	if err != nil || !c.HasSubCommands() || len(rest) == 0 || strings.HasPrefix(rest[0], "-") {
		return nil
	}
	var names []string
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return fmt.Errorf("unknown command %q for %q; there are %s", rest[0], c.CommandPath(), strings.Join(names, ", "))
}

// setUsageErrors adds a usage hint to the errors about arguments and flags of a command and
// its subcommands.
func setUsageErrors(c *cobra.Command) {
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok && bad.GetFlag().Value.Type() == "bool" {
			err = fmt.Errorf("--%s takes no value; write a space instead of the =", bad.GetFlag().Name)
		}
		return fmt.Errorf("%w; \"%s -h\" has the flags", err, c.CommandPath())
	})
	c.Flags().VisitAll(acceptFileDurations)
	if fits := c.Args; fits != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			switch {
			case fits(c, args) == nil:
				return nil
			case len(args) == 0 || fits(c, append(args, "")) == nil:
				return fmt.Errorf("an argument is missing; write %s", c.UseLine())
			default:
				return fmt.Errorf("%q is one argument too many; write %s", args[len(args)-1], c.UseLine())
			}
		}
	}
	for _, sub := range c.Commands() {
		setUsageErrors(sub)
	}
}

// acceptFileDurations lets a flag for a duration take those of the configuration file, such as 1d.
func acceptFileDurations(f *pflag.Flag) {
	if f.Value.Type() != "duration" {
		return
	}
	f.Value = durationFlag{f.Value}
	if f.DefValue == "0s" {
		f.DefValue = "0" // pflag leaves "0s" out of the help only for its own type
	}
}

type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(text string) error {
	d, err := config.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// version is set by the linker, or else by init.
var version = "dev"

func init() {
	if info, ok := debug.ReadBuildInfo(); ok && version == "dev" {
		version = moduleVersion(info)
	}
}

// moduleVersion returns the version that the go command recorded, as "go install" does, in the form of the packages.
func moduleVersion(info *debug.BuildInfo) string {
	if v, ok := strings.CutPrefix(info.Main.Version, "v"); ok {
		return v
	}
	return "dev"
}

func newVersionCommand(e *env) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintf(e.stdout, "ipvsd %s %s %s/%s\n", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}
