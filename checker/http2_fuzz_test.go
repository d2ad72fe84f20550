package checker

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
)

// FuzzHTTP2: whatever a server answers, the check ends in time, with a reason that can be printed.
func FuzzHTTP2(f *testing.F) {
	const (
		settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		status   = "\x00\x00\x01\x01\x04\x00\x00\x00\x01\x88" // 200
		body     = "\x00\x00\x04\x00\x01\x00\x00\x00\x01Test"
		goAway   = "\x00\x00\x0c\x07\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x02\x1b[2J"
		good     = settings + status + body
	)
	for _, seed := range append([]string{good, settings + status, settings + body, settings + goAway}, fuzzSeeds...) {
		f.Add([]byte(seed), false)
		f.Add([]byte(seed), true)
	}
	spec := Spec{Type: HTTP, HTTP2: true, Target: netip.MustParseAddrPort("192.0.2.1:80"), Receive: "Test", Timeout: time.Second}
	f.Fuzz(func(t *testing.T, answer []byte, staysOpen bool) {
		synctest.Test(t, func(t *testing.T) {
			p, err := newHTTPProbe(ptr(spec.normalized()), buildContext{kind: &httpKind})
			if err != nil {
				t.Fatal(err)
			}
			client, server := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, server) }()
			go func() {
				time.Sleep(time.Millisecond) // for the request
				_, _ = server.Write(answer)
				time.Sleep(time.Millisecond)
				if !staysOpen {
					_ = server.Close()
				}
			}()
			until := time.Now().Add(spec.Timeout)
			r, _ := p.(*httpProbe).exchangeHTTP2(t.Context(), client, until, nil)
			if time.Now().After(until) || r.Reason == "" || strings.ContainsFunc(r.Reason, unicode.IsControl) {
				t.Errorf("%v after the timeout: %+v", time.Since(until), r)
			}
			if string(answer) == good && !r.OK {
				t.Errorf("a good answer: %+v", r)
			}
			_ = client.Close()
			time.Sleep(time.Minute) // the client's goroutines end
		})
	})
}
