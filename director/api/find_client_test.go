package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestSearchNeedsAnAddressAndALimit(t *testing.T) {
	mux := http.NewServeMux()
	Commands{
		FindClient:  func(context.Context, netip.AddrPort, time.Duration) (_ status.Client, _ error) { return },
		ListClients: func(context.Context, []netip.AddrPort, time.Duration) (_ status.Clients, _ error) { return },
	}.Register(mux)
	for request, want := range map[string]int{
		`/v1/client {"client":"192.0.2.1:0","limit":1}`:               http.StatusOK,
		`/v1/client {"client":"192.0.2.1:0"}`:                         http.StatusBadRequest,
		`/v1/client {"limit":1}`:                                      http.StatusBadRequest,
		`/v1/clients {"reals":["192.0.2.1:0"],"limit":1}`:             http.StatusOK,
		`/v1/clients {"reals":["192.0.2.1:0"],"limit":1000000000000}`: http.StatusBadRequest,
		`/v1/clients {"limit":1}`:                                     http.StatusBadRequest,
	} {
		path, body, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)))
		if w.Code != want {
			t.Errorf("%s: got %d, want %d", request, w.Code, want)
		}
	}
}
