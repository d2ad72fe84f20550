package scenario

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestNomadLosesItsNodes: Nomad's registry is empty while the task serves on, and so does the director.
func TestNomadLosesItsNodes(t *testing.T) {
	f, _ := drFarm(t, 1)
	var answer atomic.Value
	answer.Store(`[{"Address": "192.168.0.101", "Port": 80}]`)
	nomad, err := f.director.Listen("tcp", "127.0.0.1:4646")
	if err != nil {
		t.Fatal(err)
	}
	defer nomad.Close()
	go func() {
		_ = http.Serve(nomad, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, answer.Load()) }))
	}()
	settings, list := filepath.Join(f.dir, "web.conf"), filepath.Join(f.dir, "list.json")
	if err := os.WriteFile(settings, []byte("source=nomad\nservice=web\napi=127.0.0.1:4646\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.director.Start(os.Getenv(binaryVar), "discover", settings, list)
	f.start(fmt.Sprintf("[[virtual]]\nname = \"web\"\naddress = \"%s:80\"\ndiscover = { file = %q }\n", vip4, list))
	lab.Eventually(t, "the task is up", func() bool { return real(f.status(), "web", "192.168.0.101:80").State == status.StateUp })

	load := f.client.Load("http://"+vip4+"/", lab.Every(time.Second))
	answer.Store("[]")
	time.Sleep(90 * time.Second) // longer than real servers that vanish are held
	noneFailed(t, load.Stop())
	if d := f.status().Virtuals[0].Discovery; d.Error == "" {
		t.Errorf("the source counts as healthy: %+v", d)
	}
}
