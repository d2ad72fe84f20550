package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/director/api"
)

// newReloadProcessCommand returns the hidden command for ExecReload of ipvsd.service. Unlike `ipvsd apply`, it means the
// unit's own process whatever its options are, also one with --socket or --shadow.
func newReloadProcessCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "reload-process PID",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			pid, err := strconv.Atoi(args[0])
			if err != nil || pid <= 0 {
				return fmt.Errorf("%q is not a process ID", args[0])
			}
			line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
			if err != nil {
				return err
			}
			socket := socketOf(strings.Split(string(line), "\x00"))
			return api.ReloadBySignal(cmd.Context(), socket, func(s syscall.Signal) error { return syscall.Kill(pid, s) })
		},
	}
}

// socketOf returns the control socket of the director with this command line.
func socketOf(argv []string) string {
	socket := api.DefaultSocket
	for i, arg := range argv {
		if value, ok := strings.CutPrefix(arg, "--socket="); ok {
			socket = value
		} else if i > 0 && argv[i-1] == "--socket" {
			socket = arg
		}
	}
	return socket
}
