package reconcile

import (
	"context"
	"fmt"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// CheckPath returns a function that verifies, for checks with path = "vip",
// that the kernel forwards them to their real server. It reads the virtual
// service of the check's firewall mark.
func CheckPath(kernel table.Kernel) checker.PathCheck {
	return func(ctx context.Context, s checker.Spec) error {
		key := table.ByMark(table.FamilyOf(s.Target.Addr()), s.Mark)
		have, err := kernel.Read(ctx, key)
		if err != nil {
			return fmt.Errorf("read the IPVS service %s: %v", key, err)
		}
		serving := false
		for addr, real := range have.State[key].Reals {
			switch {
			case real.Weight == 0:
			case addr != s.Via:
				return fmt.Errorf("the IPVS service %s, which this check uses, forwards to %s", key, addr)
			default:
				serving = true
			}
		}
		if !serving {
			return fmt.Errorf("the IPVS table lacks %s, which this check uses; a director that runs with this configuration adds it", key)
		}
		return nil
	}
}
