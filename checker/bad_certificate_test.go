package checker

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestCheckAfterBadCertificate(t *testing.T) {
	const site = "www.example"
	ca, soon, past := newAuthority(t), time.Now().Add(time.Hour), time.Now().Add(-time.Minute)
	caFile, valid, expired := ca.file(t), ca.sign(t, soon, site), ca.sign(t, past, site)
	unknown, stranger := newAuthority(t).sign(t, soon, site), newAuthority(t).sign(t, past, "shop.example")
	key, err := x509.MarshalPKCS8PrivateKey(valid.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certFile := secretFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: valid.Certificate[0]})))
	keyFile := secretFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	const secret = "Authorization: Bearer s3cret"

	for _, tt := range []struct {
		name           string
		cert           tls.Certificate
		spec           Spec
		status         int // of the page; 0: the server must get no request
		onlyCert       bool
		reasonContains string
	}{
		{"min_days", valid, Spec{MinDays: 14}, 200, true, "min_days is 14"},
		{"min_days with a secret", valid, Spec{MinDays: 14, Headers: secret}, 200, true, "min_days is 14"},
		{"min_days of the type tls", valid, Spec{MinDays: 14, Type: TLS}, 0, true, "min_days is 14"},
		{"min_days and a failing page", valid, Spec{MinDays: 14}, 502, false, "is 14; also: status 502"},
		{"min_days with redirects", valid, Spec{MinDays: 14, Follow: true}, 0, false, "min_days is 14"},
		{"expired", expired, Spec{}, 200, true, "expired"},
		{"expired, with HTTP/2", expired, Spec{HTTP2: true}, 200, true, "expired"},
		{"expired, of the type tls", expired, Spec{Type: TLS}, 0, false, "expired"},
		{"unknown issuer", unknown, Spec{}, 200, true, "unknown authority"},
		{"unknown issuer and a failing page", unknown, Spec{}, 502, false, "also: status 502"},
		{"unknown issuer asks for a drain", unknown, Spec{DrainStatus: 410}, 410, false, "also: status 410"},
		{"unknown issuer of the type tls", unknown, Spec{Type: TLS}, 0, false, "unknown authority"},
		{"a header", unknown, Spec{Headers: secret}, 0, false, "unknown authority"},
		{"a header and min_days", unknown, Spec{Headers: secret, MinDays: 14}, 0, false, "unknown authority"},
		{"a query", unknown, Spec{Request: "/?key=s3cret"}, 0, false, "unknown authority"},
		{"a client certificate", unknown, Spec{ClientCert: certFile, ClientKey: keyFile}, 0, false, "unknown authority"},
		{"redirects", unknown, Spec{Follow: true}, 0, false, "unknown authority"},
		{"ldirectord's check", unknown, Spec{Quirks: Quirks{LWP: true}}, 0, false, "unknown authority"},
		{"another name", ca.sign(t, soon, "shop.example"), Spec{MinDays: 14}, 0, false, "not " + site},
		{"another name, expired", stranger, Spec{}, 0, false, "expired"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var asked atomic.Bool
			srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				asked.Store(true)
				w.WriteHeader(max(tt.status, http.StatusOK))
			}))
			srv.Config.ErrorLog, srv.EnableHTTP2 = log.New(io.Discard, "", 0), tt.spec.HTTP2
			srv.TLS = &tls.Config{Certificates: []tls.Certificate{tt.cert}}
			srv.StartTLS()
			spec := tt.spec
			spec.Type = Type(or(string(spec.Type), "https"))
			spec.Target = netip.MustParseAddrPort(srv.Listener.Addr().String())
			spec.ServerName, spec.CAFile, spec.Timeout = site, caFile, time.Minute

			var transcript strings.Builder
			r := Once(t.Context(), spec, nil, &transcript)
			srv.Close()
			if r.OK || r.Void || r.AsksDrain {
				t.Errorf("got %+v, want a plain failure", r)
			}
			if r.BadCert != tt.onlyCert {
				t.Errorf("BadCert is %t, want %t", r.BadCert, tt.onlyCert)
			}
			if !strings.Contains(r.Reason, tt.reasonContains) {
				t.Errorf("the reason %q lacks %q", r.Reason, tt.reasonContains)
			}
			if got, want := asked.Load(), tt.status != 0; got != want {
				t.Errorf("the server got a request: %t, want %t", got, want)
			}
			if strings.Contains(transcript.String(), "verified for") {
				t.Errorf("the transcript calls the certificate verified:\n%s", &transcript)
			}
		})
	}
}

func TestCertificatesThatNoClientAccepts(t *testing.T) {
	wrongUsage := x509.CertificateInvalidError{Reason: x509.IncompatibleUsage}
	for _, err := range []error{wrongUsage, x509.UnhandledCriticalExtension{}} {
		spec := Spec{Type: HTTPS, ServerName: "www.example"}
		if spec.continuesAfter(err, &x509.Certificate{DNSNames: []string{spec.ServerName}}) {
			t.Errorf("the check continues after %q", err)
		}
	}
}

func TestCertificateLifetime(t *testing.T) {
	ca := newAuthority(t) // it expires in an hour, and the server doesn't send it
	for left, want := range map[time.Duration]time.Duration{30 * time.Minute: 150 * time.Minute, 2 * time.Hour: 0} {
		target, _ := secureServer(t, ca.sign(t, time.Now().Add(left)), 0)
		r := watchOnce(t, Spec{Type: TLS, Target: target, CAFile: ca.file(t), Interval: time.Hour, Timeout: time.Minute})
		if got := r.CertLifetime.Round(10 * time.Minute); got != want {
			t.Errorf("with %s left: got %s, want %s", left, got, want)
		}
	}

	first := Status{CertUntil: time.Unix(1, 0), CertLifetime: time.Hour}
	later := Status{CertUntil: time.Unix(2, 0), CertLifetime: time.Minute}
	if got := combine(make([]string, 4), []Status{later, first, {}, later}).CertLifetime; got != first.CertLifetime {
		t.Errorf("several checks: got %s, want the lifetime of the certificate that expires first", got)
	}
}
