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
	"testing"
	"time"
)

func TestWithheldClientCertificate(t *testing.T) {
	ours := newAuthority(t)
	cert := ours.sign(t, time.Now().Add(time.Hour))
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certFile := secretFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]})))
	keyFile := secretFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	other, err := x509.ParseCertificate(cert.Certificate[0]) // its subject is not the issuer of ours
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name     string
		named    *x509.Certificate // by the server
		status   [2]int            // without and with a certificate
		ok, cure bool
	}{
		{"sent", ours.cert, [2]int{400, 200}, true, false},
		{"sent, and the server is sick", ours.cert, [2]int{400, 503}, false, false},
		{"withheld", other, [2]int{400, 200}, false, true},
		{"withheld, but optional", other, [2]int{200, 400}, true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(tt.status[len(r.TLS.PeerCertificates)])
			}))
			srv.Config.ErrorLog = log.New(io.Discard, "", 0)
			srv.TLS = &tls.Config{ClientAuth: tls.RequestClientCert, ClientCAs: x509.NewCertPool()}
			srv.TLS.ClientCAs.AddCert(tt.named)
			srv.StartTLS()
			defer srv.Close()
			target := netip.MustParseAddrPort(srv.Listener.Addr().String())
			spec := Spec{Type: HTTPS, Target: target, Insecure: true, ClientCert: certFile, ClientKey: keyFile, Timeout: time.Minute}
			r := Once(t.Context(), spec, nil, io.Discard)
			if r.OK != tt.ok {
				t.Errorf("got %+v, want OK = %t", r, tt.ok)
			}
			if got := strings.Contains(r.Reason, "add the intermediate certificate to client_cert"); got != tt.cure {
				t.Errorf("got the reason %q, want the cure in it: %t", r.Reason, tt.cure)
			}
		})
	}
}
