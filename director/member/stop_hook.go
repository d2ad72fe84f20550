package member

import (
	"context"

	"github.com/ipvsd/ipvsd/director/notify"
)

// Stop gives up the addresses, and then queues the program stop of [cluster.hooks].
func (m *Member) Stop(ctx context.Context) error {
	served := m.Active()
	err := m.Node.Stop(ctx)
	m.stopped.Store(true)
	if served {
		m.awaitConnections(ctx) // those that began during the move
	}
	cfg := m.cfg.Load()
	m.Hooks.Enqueue(notify.HookRun{
		Event: "stop", Object: "director", State: "stopped",
		Program: hookProgram(cfg, "stop"),
		Env:     []string{"IPVSD_NAME=" + cfg.Cluster.Name},
	})
	return err
}
