package doctor

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipvsd/ipvsd/director/clients/deadconns"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

const (
	writerCheck = "writer-clients"
	shortList   = 1000 // entries; if reading fewer takes too long, the machine has only stalled

	writerCure = "use a pair of directors with connection sync, or give this virtual service a director of its own; " +
		"until then, its clients need TCP keepalives"
)

// writersWithoutSync returns the exclusive services whose clients only the kernel's list knows.
func (f *Facts) writersWithoutSync() (writers []config.Virtual) {
	cfg := f.config()
	if cfg.Cluster != nil && cfg.Cluster.Sync.Enabled {
		return nil
	}
	for _, v := range cfg.Virtuals {
		if v.Exclusive && v.Service.MayBeTCP() {
			writers = append(writers, v)
		}
	}
	return writers
}

// timeList reads the connections as a cut would. Their number doesn't tell the time: kernels and machines differ.
func (f *Facts) timeList(ctx context.Context, source conns.Source) {
	if f.table.Entries < shortList || len(f.writersWithoutSync()) == 0 {
		return
	}
	cut, cancel := context.WithTimeout(ctx, deadconns.CutDelay)
	defer cancel()
	for _, err := range conns.Paced(cut, source.Whole(cut), int(f.table.Entries)) {
		switch {
		case errors.Is(err, conns.ErrTooSlow), errors.Is(err, context.DeadlineExceeded):
			f.slowList = true
		case err != nil:
			f.unknown("list of connections", err, writerCheck)
		}
	}
}

func writerClients(f *Facts) (found []Finding) {
	if !f.slowList {
		return nil
	}
	for _, v := range f.writersWithoutSync() {
		found = append(found, Finding{
			Object: v.Name,
			Reason: fmt.Sprintf("the kernel can't list its %d connections within %v, "+
				"so some clients that wait for a result would get no reset when the writer changes",
				f.table.Entries, deadconns.CutDelay),
			Fix: writerCure,
		})
	}
	return found
}
