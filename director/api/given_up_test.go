package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/override"
)

// TestFrozenDirector: the socket takes requests, but the director reads them only after their clients have given up.
func TestFrozenDirector(t *testing.T) {
	socket := t.TempDir() + "/ipvsd.sock"
	s, err := listenOn(socket)
	if err != nil {
		t.Fatal(err)
	}
	var begun atomic.Int32
	s.Handle(Commands{OverrideAll: func(context.Context, override.Action, override.Batch) override.Response {
		begun.Add(1)
		return override.Response{}
	}})
	ended := make(chan struct{}, 8)
	s.control.now.http.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			ended <- struct{}{}
		}
	}
	const request = "POST /v1/drain HTTP/1.1\r\nHost: ipvsd\r\nContent-Length: 2\r\n\r\n{}"
	for range cap(ended) {
		conn, err := net.Dial("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(conn, request)
		conn.Close()
	}
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() { stopped <- s.Run(ctx) }()
	defer func() { stop(); <-stopped }()
	for range cap(ended) {
		<-ended
	}
	c := NewClient(socket)
	if err := c.Post(ctx, "/v1/drain", struct{}{}, new(override.Response)); err != nil || begun.Load() != 1 {
		t.Errorf("%d requests were begun, want only the last; %v", begun.Load(), err)
	}
}

func TestUnknownOutcome(t *testing.T) {
	socket := t.TempDir() + "/ipvsd.sock"
	c := NewClient(socket)
	isUnknown := func(path string) bool {
		err := c.Post(t.Context(), path, struct{}{}, new(struct{}))
		return err != nil && strings.Contains(err.Error(), "it is unknown whether")
	}
	if isUnknown("/v1/drain") {
		t.Error("without a director, the outcome is known")
	}
	silent, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c = c.withTimeout(20 * time.Millisecond)
	for path, want := range map[string]bool{"/v1/drain": true, "/v1/apply": true, "/v1/failover": true, "/v1/facts": false} {
		if isUnknown(path) != want {
			t.Errorf("%s: unknown should be %v", path, want)
		}
	}
}
