package ipvs

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// TestDumpBesideChurn lets another program delete its own services between the parts of a
// dump. The kernel then skips some of ours, and the read must have them all the same.
func TestDumpBesideChurn(t *testing.T) {
	ours, other := mustOpen(t), mustOpen(t)
	steps := func(op table.Op, last byte) (list []table.Step) {
		for port := range uint16(300) {
			key := table.ByAddr(table.TCP, netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, last}), 1+port))
			list = append(list, table.Step{Op: op, Service: table.Service{ServiceKey: key, Scheduler: "rr"}.Normal()})
		}
		return list
	}
	mustRead(t, ours)
	mustDo(t, ours, steps(table.AddService, 1)...)
	for _, when := range []string{"just added", "read before"} {
		mustDo(t, other, steps(table.AddService, 2)...)
		r, have, deleted := &ours.reader, newHave(0, 0), false
		r.keys = nil
		err := r.dump(t.Context(), func() { r.end(r.begin(r.family, cmdGetService, unix.NLM_F_DUMP)) }, func(body []byte) error {
			if !deleted {
				deleted = true
				mustDo(t, other, steps(table.DeleteService, 2)...)
			}
			return r.service(have, body)
		})
		missing := func() (n int) {
			for _, s := range steps(table.AddService, 1) {
				if _, ok := have.State[s.Service.ServiceKey]; !ok {
					n++
				}
			}
			return n
		}
		if err != nil || missing() == 0 {
			t.Fatalf("%s: the dump skipped nothing, so this test shows nothing: %v", when, err)
		}
		skipped := missing()
		if err := r.addSkipped(t.Context(), have, r.last); err != nil || missing() > 0 {
			t.Errorf("%s: %d of %d skipped services are still missing: %v", when, missing(), skipped, err)
		}
		mustRead(t, ours)
	}
}
