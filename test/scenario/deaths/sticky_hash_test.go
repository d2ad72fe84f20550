package deaths

import (
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// stickyHashFarm has two web servers with default checks, and users with a session on each.
func stickyHashFarm(t *testing.T, scheduler string) (stickyFarm, *lab.Web) {
	f, webs := farm.NewDR(t, 2)
	file := `[[virtual]]
		name = "web"
		address = "192.168.0.105:80"
		scheduler = "` + scheduler + `"
		persistence = "10m"
		real = ["192.168.0.101", "192.168.0.102"]`
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.StartReady(file)
	users := scenario.NewStickyUsers(f.Network, 6)
	time.Sleep(2 * defaultInterval)
	users.Settle()
	return stickyFarm{f, users, file}, webs[0]
}

func TestStickyHashLeavesDeadServer(t *testing.T) {
	f, first := stickyHashFarm(t, "mh")
	first.Close()
	time.Sleep(2*defaultInterval + 3*time.Second)
	f.users.WantLeft("after two failed checks", "web1")

	f.Stop()
	f.StartReady(f.file)
	newcomers := scenario.NewStickyUsers(f.Network, 0)
	for _, addr := range []string{"40", "41", "42", "43", "44", "45"} {
		newcomers.Hosts = append(newcomers.Hosts, f.Net.Host("new"+addr, "192.168.0."+addr+"/24"))
	}
	if got := newcomers.Visit(); slices.Contains(got, "") {
		t.Errorf("after a restart of the daemon, new users reach %q, want web2", got)
	}
}

func TestStickyHashOutlastsShortRestart(t *testing.T) {
	f, first := stickyHashFarm(t, "sh")
	first.Close()
	f.AwaitState("web", scenario.Web1+":80", status.StateDown)
	f.users.Visit()
	first.Reopen()
	f.users.Browse(defaultInterval + 2*time.Second)
	if got := f.users.Visit(); !slices.Equal(got, f.users.Homes) {
		t.Errorf("the users are on %q, want %q", got, f.users.Homes)
	}
}
