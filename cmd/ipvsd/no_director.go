package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver"
)

// withoutFile returns the advice for a machine on which `systemctl start ipvsd` would start nothing, or nil. root is "/".
func withoutFile(root string) error {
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
	return fmt.Errorf("%w, and there is no %s; write it with `ipvsd init`", api.ErrNoDaemon, config.DefaultFile)
}
