package ipvs

import (
	"context"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// Timeouts returns the timeouts of connections in this network namespace, or zero if
// the kernel has no IPVS.
func (t *Table) Timeouts(ctx context.Context) (out table.Timeouts, err error) {
	err = t.read(ctx, "read the IPVS timeouts", func(r *reader) error {
		r.end(r.begin(r.family, cmdGetConfig, 0))
		return r.ask(ctx, func(body []byte) error {
			for kind, value := range host.Attributes(body) {
				switch kind {
				case attrTimeoutTCP:
					out.TCP = num32(value)
				case attrTimeoutTCPFin:
					out.TCPFin = num32(value)
				case attrTimeoutUDP:
					out.UDP = num32(value)
				}
			}
			return nil
		})
	})
	return out, err
}

// SetTimeouts changes the timeouts that are not 0. The kernel keeps the others.
func (t *Table) SetTimeouts(ctx context.Context, to table.Timeouts) error {
	if err := t.Open(ctx); err != nil {
		return err
	}
	return t.read(ctx, to.String(), func(r *reader) error {
		at := r.begin(r.family, cmdSetConfig, unix.NLM_F_ACK)
		r.attr32(attrTimeoutTCP, to.TCP)
		r.attr32(attrTimeoutTCPFin, to.TCPFin)
		r.attr32(attrTimeoutUDP, to.UDP)
		r.end(at)
		return r.ask(ctx, nil)
	})
}
