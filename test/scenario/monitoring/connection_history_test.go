package monitoring

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The history reads the kernel in another way than the status does.
func TestHistoryCountsConnections(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Nodes[0].Echo("tcp", ":7", "web1")
	f.StartReady("[http]\nlisten = '127.0.0.1:9117'\n[[virtual]]\naddress = '192.168.0.105:7'\nreal = ['192.168.0.101']\n")
	for range 3 {
		defer f.Client.Hold("tcp", "192.168.0.105:7").Stop()
	}
	lab.Within(t, time.Minute, "the latest sample has three active connections", func() bool {
		time.Sleep(time.Second)
		page, _ := f.Host.Get("http://127.0.0.1:9117/api/v1/history", 5*time.Second)
		return strings.Contains(page, `3],"inactive"`)
	})
}
