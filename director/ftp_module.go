package director

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// loadFTPModule loads ip_vs_ftp if passive FTP can't work without it and no virtual service
// may depend on its absence. ipvsd.service forbids loading modules; the doctor does it then.
func loadFTPModule(cfg *config.Config, disk *worker.Task, log *slog.Logger) {
	const module = "ip_vs_ftp"
	needs := func(s config.FTPService) bool {
		return s.NAT && s.Service.Addr.Port() == config.FTPPort && !s.Persistent()
	}
	if !cfg.Sysctl.Manage || !slices.ContainsFunc(cfg.FTPServices(), needs) || len(cfg.FTPWithoutModule()) > 0 {
		return
	}
	if _, err := os.Stat("/sys/module/" + module); err == nil {
		return
	}
	_ = disk.Do(time.Second, func() error {
		if err := host.LoadModule(context.Background(), module); err != nil {
			log.Warn("module for passive FTP not loaded", "module", module, "err", err, "cure", "as root: ipvsd doctor --fix")
		} else {
			log.Info("module for passive FTP loaded", "module", module)
		}
		return nil
	})
}
