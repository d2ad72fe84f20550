package failover

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The hook of the new active director hangs, so the operator moves the VIP back. If that move waited for the end of
// the hook, the command would time out, and the VIP would move later, when nobody expects it.
func TestFailoverWhileHookHangs(t *testing.T) {
	c, one, two := startWithHooks(t, scenario.Relaxed, `timeout = "2m"`)
	began := two.Path("began")
	two.Save("hook", fmt.Sprintf(": >%q\nexec sleep 90\n", began))
	c.Client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond))
	scenario.MoveTo(c, two.Name)
	lab.Eventually(t, "the hook runs", func() bool {
		_, err := os.Stat(began)
		return err == nil
	})

	start := time.Now()
	two.WantExit(0, "failover")
	if took, limit := time.Since(start), 30*time.Second; took > limit {
		t.Errorf("the command took %v, want at most %v", took, limit)
	}
	if !one.HoldsVIP() {
		t.Errorf("%s lacks the VIP after the command", one.Name)
	}
	if two.HoldsVIP() {
		t.Errorf("%s still has the VIP after the command", two.Name)
	}
}
