package checks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func fileWithSource(source string) string {
	return fmt.Sprintf("[[virtual]]\nname = \"web\"\naddress = \"%s:80\"\nreal = [\"192.168.0.101\", \"192.168.0.102\"]\n"+
		"check = { type = \"connect\", interval = \"5s\", source = %q }\n", farm.VIP4, source)
}

// TestChecksLoseTheirSource: the status warns and names the address, while the servers keep their clients.
func TestChecksLoseTheirSource(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.Host.Run("ip", "address", "add", "192.168.0.50/24", "dev", "eth0")
	f.StartReady(fileWithSource("192.168.0.50"))
	f.Except(farm.FaultBesideTraffic)
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(2*time.Second))

	f.Host.Run("ip", "address", "del", "192.168.0.50/24", "dev", "eth0")
	time.Sleep(40 * time.Second)
	f.WantExit(0, "status")
	f.Await("a problem counts both servers", func(s status.Status) bool {
		return len(s.Problems) == 1 && strings.Contains(s.Problems[0].Text, "can't check 2 real servers")
	})
	scenario.Says(t, f.Status().Problems[0].Text, "source 192.168.0.50 is not an address")
	scenario.NoneFailed(t, load.Report())

	f.Host.Run("ip", "address", "add", "192.168.0.50/24", "dev", "eth0")
	f.Await("the problem has ended", func(s status.Status) bool { return len(s.Problems) == 0 })
}

// TestForeignSourceIsRefused: a file comes from another director, with that one's address as the source.
func TestForeignSourceIsRefused(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(fileWithSource("192.168.0.103"))
	f.Write(fileWithSource("192.168.0.50"))
	scenario.Says(t, f.WantExit(1, "apply"), "source 192.168.0.50 is not an address")
}
