package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

// A lossless failover must never reach a handler that ignores the field.
func TestLosslessFailover(t *testing.T) {
	move := func(_ context.Context, q FailoverRequest) (status.FailoverResult, error) {
		return status.FailoverResult{Reason: fmt.Sprint("lossless is ", q.Lossless)}, nil
	}
	for want, register := range map[string]func(*http.ServeMux){
		"lossless is true": Commands{Move: move}.Register,
		"not in a cluster": Commands{}.Register,
	} {
		socket := t.TempDir() + "/ipvsd.sock"
		listener, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		mux := http.NewServeMux()
		register(mux)
		server := &http.Server{Handler: mux}
		go func() { _ = server.Serve(listener) }()
		a, err := NewClient(socket).Failover(t.Context(), FailoverRequest{Lossless: true})
		if got := fmt.Sprint(a.Reason, err); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		server.Close()
	}
}
