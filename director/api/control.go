package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/status"
)

// IsClosed reports whether no director listens on a socket.
func IsClosed(socket string) bool {
	conn, err := net.Dial("unix", socket)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// Having returns the sockets of the directors whose part of the status passes the test.
// Those that don't answer stay, so that the command reports them.
func Having(ctx context.Context, list []string, part status.Part, test func(*status.Status) bool) []string {
	return slices.DeleteFunc(slices.Clone(list), func(socket string) bool {
		client := NewClient(socket)
		st, err := client.StatusOf(ctx, part)
		return err == nil && !test(&st)
	})
}

// ReloadBySignal sends SIGHUP to the director with this control socket, and returns nil when the kernel's table is that of
// the new file. The status counts a reload only after that.
func ReloadBySignal(ctx context.Context, socket string, signal func(syscall.Signal) error) error {
	client := NewClient(socket)
	before, err := client.StatusOf(ctx, status.Part{})
	if err := signal(syscall.SIGHUP); err != nil {
		return err
	}
	end := time.Now().Add(reload.Timeout)
	for now, pause := before, 10*time.Millisecond; err == nil; pause = min(2*pause, time.Second) {
		switch was, is := before.Config.Reloads, now.Config.Reloads; {
		case is["refused"] > was["refused"] && now.Config.Error != "":
			return errors.New("reload refused, the running configuration stays:\n" + now.Config.Error)
		case is["ok"] > was["ok"] && now.Kernel.Error != "":
			return errors.New("the configuration is loaded, but a change in the kernel fails: " + now.Kernel.Error)
		case is["ok"] > was["ok"]:
			return nil
		case time.Now().After(end):
			return fmt.Errorf("the director has not reloaded its configuration within %v, but may still do so; see \"ipvsd explain reload\"", reload.Timeout)
		}
		time.Sleep(pause)
		now, err = client.StatusOf(ctx, status.Part{})
	}
	return fmt.Errorf("sent SIGHUP, but can't ask for the result: %w", err)
}
