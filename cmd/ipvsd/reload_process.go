package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/internal/instance"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/status"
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
				return fmt.Errorf("%q is no process ID", args[0])
			}
			line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
			if err != nil {
				return err
			}
			socket := socketOf(strings.Split(string(line), "\x00"))
			return reloadBySignal(cmd.Context(), socket, func(s syscall.Signal) error { return syscall.Kill(pid, s) })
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

// socketOfDaemon returns the control socket of an ldirectord daemon. It is not the expected one if the daemon was started
// with another path to its file.
func socketOfDaemon(ctx context.Context, expected string, pid int) string {
	if !isClosed(expected) {
		return expected
	}
	open := directors(slices.DeleteFunc(instance.Sockets(), isClosed))
	return append(open.having(ctx, func(st *status.Status) bool { return st.PID == pid }), expected)[0]
}

// reloadBySignal sends SIGHUP to the director with this control socket, and returns nil when the kernel's table is that of
// the new file. The status counts a reload only after that.
func reloadBySignal(ctx context.Context, socket string, signal func(syscall.Signal) error) error {
	client := api.NewClient(socket)
	defer client.Close()
	before, err := client.Status(ctx)
	if err := signal(syscall.SIGHUP); err != nil {
		return err
	}
	end := time.Now().Add(reload.Timeout)
	for now, pause := before, 10*time.Millisecond; err == nil; pause = min(2*pause, time.Second) {
		switch was, is := before.Config.Reloads, now.Config.Reloads; {
		case is["refused"] > was["refused"] && now.Config.Error != "":
			return errors.New("reload refused, the running file stays:\n" + now.Config.Error)
		case is["ok"] > was["ok"] && now.Kernel.Error != "":
			return errors.New("the file is loaded, but a change of the kernel fails: " + now.Kernel.Error)
		case is["ok"] > was["ok"]:
			return nil
		case time.Now().After(end):
			return fmt.Errorf("the director has not read its file within %v; see \"ipvsd explain reload\"", reload.Timeout)
		}
		time.Sleep(pause)
		now, err = client.Status(ctx)
	}
	return fmt.Errorf("sent SIGHUP, but can't ask for the result: %w", err)
}
