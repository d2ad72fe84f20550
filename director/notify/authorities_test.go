package notify

import (
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// trust adds a certificate to the system's authorities until the test ends.
func trust(t *testing.T, der []byte) {
	file := filepath.Join(t.TempDir(), "bundle")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", file)
}

func TestWebhookSeesNewAuthority(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	w := NewWebhook(slog.New(slog.DiscardHandler), always)
	w.Set(webhookAt(t, server.URL, time.Minute), "lb1")
	l := digest{changes: []queuedChange{{Change: serverDown(1)}}}
	if _, err := w.post(t.Context(), l); err == nil {
		t.Error("with an unknown authority: got no error")
	}
	trust(t, server.Certificate().Raw)
	if _, err := w.post(t.Context(), l); err != nil {
		t.Errorf("with the new authority: got %v, want no error", err)
	}
}
