package main

import (
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/render"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/demo"
	"github.com/ipvsd/ipvsd/test/lab"
)

func newDemoCommand(e *env) *cobra.Command {
	o := demo.Options{Stdout: e.stdout, Stderr: e.stderr, Status: demoStatus, Table: demoTable}
	c := &cobra.Command{
		Use:   "demo",
		Short: "Show on this machine how a cluster handles failures",
		Long: `Builds a whole cluster: a client, two directors and three web servers (nginx), each
as a separate host. If this kernel has no IPVS, or you are not root, the cluster
runs in a kernel that is an ordinary process (Debian's user-mode-linux). Without
that package, the demo uses this kernel through sudo. It changes neither the files
nor the network of this machine. Kernel modules that it loads stay loaded.

The client opens a connection every 20 ms and keeps another one open all the time.
Meanwhile one web server is killed and the test page of another is broken, and both
are repaired. Then a planned failover moves the VIP to the other director, whose
machine fails and returns. After each step and at the end the demo prints what the
client saw. It takes about a minute, and longer on a busy machine.

In user-mode-linux, all times are those of a virtual clock, so a busy machine hardly
changes them. That needs a C compiler (gcc and libc6-dev). Without one, and on this
machine's kernel, the demo runs in real time, and other work can make it fail.
If it fails, it saves the logs in a temporary file and prints the name.

With --scale, several directors serve the same VIP at the same time, behind a
router (BIRD). One is added, one withdrawn, one killed, and one cut off.

Exit status: 0 everything worked as expected, 1 something didn't.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, ok := terminal.File(e.stdout); ok && !lab.Inside() {
				o.Live, o.Color = os.Getenv("TERM") != "dumb", render.OptionsFor(e.stdout).Color
				o.Paced = true
			}
			if width := terminal.Width(e.stdout); width > 0 && !lab.Inside() {
				o.Width = width
			}
			status, err := demo.Run(cmd.Context(), o)
			if err == nil && status != 0 {
				err = &exitError{code: status}
			}
			return err
		},
	}
	c.Flags().BoolVar(&o.Scale, "scale", false, "several active directors behind a router")
	c.Flags().BoolVar(&o.Live, "live", false, "redraw the line with the client's figures")
	c.Flags().BoolVar(&o.Paced, "paced", false, "show the output no faster than in real time")
	c.Flags().BoolVar(&o.Color, "color", false, "color")
	c.Flags().IntVar(&o.Width, "width", 100, "columns")
	for _, name := range []string{"live", "paced", "color", "width"} {
		_ = c.Flags().MarkHidden(name) // fails only if the flag does not exist
	}
	return c
}

// newLabProcessCommand returns the hidden command that the lab of the demo needs.
func newLabProcessCommand() *cobra.Command {
	return &cobra.Command{
		Use:                lab.Command,
		Hidden:             true,
		DisableFlagParsing: true,
		Run:                func(_ *cobra.Command, args []string) { lab.RunProcess(args) },
	}
}

// demoStatus prints a status as `ipvsd status` does.
func demoStatus(w io.Writer, st status.Status, width int, color bool) {
	_ = render.Status(w, st, render.Options{Now: time.Now(), Width: width, Color: color}) // the demo's writer has no errors
}

func demoTable(w io.Writer, st status.Status, width int, color bool) {
	_ = render.Table(w, st, render.Options{Now: time.Now(), Width: width, Color: color})
}
