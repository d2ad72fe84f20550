package api

import (
	"net"
	"net/http"
	"strings"
	"testing"
)

func TestPortAtVIP(t *testing.T) {
	s, _ := startServer(t, &fakeSource{status: testStatus(), hung: []string{"the checks"}})
	listen := func(addr string) (port string) {
		if err := s.SetHTTPAddress(addr); err != nil {
			t.Fatal(err)
		}
		_, port, _ = net.SplitHostPort(s.Addr().String())
		return port
	}
	expect := func(url string, want int) {
		if got, _ := mustGet(t, url); got != want {
			t.Errorf("%s: got status %d, want %d", url, got, want)
		}
	}
	for _, all := range []string{":0", "0.0.0.0:0"} {
		port := listen(all)
		vip := "http://" + fakeVIP.String() + ":" + port
		for _, path := range []string{
			"/", "/dashboard/app.js", "/metrics", "/api/v1/status", "/api/v1/events", "/api/v1/history", "/api/v1/journal",
			"/healthz/../metrics",
		} {
			expect(vip+path, http.StatusForbidden)
		}
		for path, want := range map[string]string{"/healthz": "hangs", "/readyz": "not ready", "/active": "standby"} {
			if _, got := mustGet(t, vip+path); strings.TrimSpace(got) != want {
				t.Errorf("%s at the VIP: got %q, want %q", path, got, want)
			}
		}
		expect("http://127.0.0.1:"+port+"/metrics", http.StatusOK)
	}
	named := fakeVIP.String() + ":"
	expect("http://"+named+listen(named+"0")+"/metrics", http.StatusOK)
}
