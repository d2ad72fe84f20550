package checker

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestAuthorityComesAndGoes(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		if q.ProtoMajor != 2 {
			t.Errorf("got %s, want HTTP/2", q.Proto)
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	file := filepath.Join(t.TempDir(), "bundle")
	t.Setenv("SSL_CERT_FILE", file)
	client := http.Client{Transport: &Transport{Base: new(http.Transport)}}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for i, bundle := range [][]byte{nil, authority, nil} {
		if err := os.WriteFile(file, bundle, 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := client.Get(server.URL)
		if err == nil {
			_ = r.Body.Close()
		}
		if got, want := err == nil, bundle != nil; got != want {
			t.Errorf("request %d: trusted is %v, want %v; error: %v", i+1, got, want, err)
		}
	}
}
