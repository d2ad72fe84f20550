package reload

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestNomadLosesItsNodes: Nomad's registry is empty while the task serves on, and so does the director.
func TestNomadLosesItsNodes(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	var answer atomic.Value
	answer.Store(`[{"Address": "192.168.0.101", "Port": 80}]`)
	nomad, err := f.Host.Listen("tcp", "127.0.0.1:4646")
	if err != nil {
		t.Fatal(err)
	}
	defer nomad.Close()
	go func() {
		_ = http.Serve(nomad, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, answer.Load()) }))
	}()
	settings, list := f.Path("web.conf"), f.Path("list.json")
	farm.WriteFile(t, settings, "source=nomad\nservice=web\napi=127.0.0.1:4646\n", 0o600)
	f.Host.Start(farm.Binary(), "discover", settings, list)
	f.StartReady(fmt.Sprintf("[[virtual]]\nname = \"web\"\naddress = \"%s:80\"\ndiscover = { file = %q }\n", farm.VIP4, list))
	lab.Eventually(t, "the task is up", func() bool { return farm.FindReal(f.Status(), "web", "192.168.0.101:80").State == status.StateUp })

	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(time.Second))
	answer.Store("[]")
	time.Sleep(90 * time.Second) // longer than real servers that vanish are held
	scenario.NoneFailed(t, load.Stop())
	if d := f.Status().Virtuals[0].Discovery; d.Error == "" {
		t.Errorf("the source counts as healthy: %+v", d)
	}
}
