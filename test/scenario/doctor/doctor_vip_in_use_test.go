package doctor

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// Before the first start, the VIP may belong to the director that ipvsd will replace, or to an unrelated machine.
func TestDoctorSeesVIPInUse(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Write(farm.WebFile("", farm.Real1))
	other := f.Net.Host("other", farm.VIP4+"/24")
	want := func(status int, when string) {
		t.Helper()
		out, got := f.Try("doctor", "-c", f.Config(), "--json")
		if isError := strings.Contains(out, `"check": "arp-answer"`); got != status || isError != (status == 2) {
			t.Errorf("%s: exit status %d, want %d:\n%s", when, got, status, out)
		}
	}
	f.Try("doctor", "-c", f.Config(), "--fix")
	want(2, "an unrelated machine")
	old := scenario.StartNamed(t, f.Host, "heartbeat")
	want(0, "the active director of heartbeat, without real servers")
	old.Kill()
	other.Run("sh", "-ec", "ipvsadm -A -t $0:80; ipvsadm -a -t $0:80 -r 192.168.0.101 -g", farm.VIP4)
	want(0, "a director that serves")
}
