// Package advice chooses what a command advises when the director or its file is missing.
package advice

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/pair"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver"
)

// WithoutDirector replaces the general advice of an [api.ErrNoDaemon] with the one for this machine.
// socket is "" unless the operator has named one. hasOwnFile says whether the machine is set up for `ipvsd director`.
func WithoutDirector(err error, command, socket string, hasOwnFile bool) error {
	named := socket != ""
	standby := pair.MayBeStandby("/")
	running := slices.DeleteFunc(instance.Sockets(), api.IsClosed)
	switch {
	case named && standby:
		return fmt.Errorf("%s: %w", socket, pair.ErrStandby)
	case named:
		return err
	case len(running) > 0 && !hasOwnFile:
		return fmt.Errorf("%q is for \"ipvsd director\", but only the command ldirectord runs here; see docs/ldirectord.md", command)
	case standby:
		return pair.ErrStandby
	}
	return cmp.Or(WithoutFile("/"), err)
}

// OtherName returns the advice for a command that other daemons have.
func OtherName(name, usual string) string {
	if slices.Contains([]string{"start", "stop", "restart"}, name) && pair.MayBeStandby("/") {
		return "if heartbeat or Pacemaker runs the director, leave that to it; see docs/migrating-from-ldirectord.md"
	}
	return usual
}

// Unreadable is like [config.Unreadable], but doesn't lead to `ipvsd init` where the director has another file.
func Unreadable(path string, err error) config.Errors {
	if errors.Is(err, fs.ErrNotExist) && path == config.DefaultFile && pair.MayBeStandby("/") {
		const text = "no such file; this may be normal with ldirectord, heartbeat or Pacemaker; " +
			"name the director's file, such as -c /etc/ha.d/ldirectord.cf"
		return config.Errors{{File: path, Text: text}}
	}
	return config.Unreadable(path, err)
}

// WithoutFile returns the advice for a machine on which `systemctl start ipvsd` would start nothing, or nil. root is "/".
func WithoutFile(root string) error {
	missing := func(path string) bool {
		_, err := os.Stat(filepath.Join(root, path))
		return os.IsNotExist(err)
	}
	switch {
	case !missing(config.DefaultFile):
		return nil
	case !missing(realserver.DefaultRecord(root)):
		return fmt.Errorf("%w; this machine is a real server, so try `ipvsd realserver status`", api.ErrNoDaemon)
	}
	return fmt.Errorf("%w, and there is no %s; write it with `ipvsd init`, or convert your present one with `ipvsd config import`",
		api.ErrNoDaemon, config.DefaultFile)
}
