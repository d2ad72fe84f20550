package discovery

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/discovery/orchestrator"
)

func TestSourcesSeeNewAuthority(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "[]") }))
	defer server.Close()
	save := func(text []byte) string {
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	source := newSource(config.Discover{HTTP: server.URL, Max: 1}, nil)
	lister, err := orchestrator.New(save([]byte("source=nomad\nservice=web\napi="+server.URL+"\n")), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for _, trusted := range []bool{false, true} {
		if trusted {
			t.Setenv("SSL_CERT_FILE", save(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
		}
		if _, _, err := source.Find(t.Context()); (err == nil) != trusted {
			t.Errorf("http: got error %v, and trusted is %v", err, trusted)
		}
		if _, err := lister.List(t.Context()); (err == nil) != trusted {
			t.Errorf("ipvsd discover: got error %v, and trusted is %v", err, trusted)
		}
	}
}
