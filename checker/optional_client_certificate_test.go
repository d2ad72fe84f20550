package checker

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// One client_cert often applies to all checks. A site that asks its visitors for an optional certificate of another
// authority would reject that certificate, so the check must not send it there.
func TestOptionalClientCertificateOfAnotherAuthority(t *testing.T) {
	until := time.Now().Add(time.Hour)
	ours, visitors := newAuthority(t), (*authority)(nil).issueAuthority(t, "visitors", until)
	site := func(version uint16) func(net.Conn) {
		config := &tls.Config{
			Certificates: []tls.Certificate{ours.sign(t, until)},
			ClientAuth:   tls.VerifyClientCertIfGiven,
			ClientCAs:    visitors.pool(),
			MaxVersion:   version,
		}
		return within(config, func(conn net.Conn) {
			if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
			}
		})
	}
	cert, key := pairFiles(t, ours.sign(t, until, "prober"))
	tryAll(t, Spec{Type: HTTPS, Insecure: true, ClientCert: cert, ClientKey: key}, []trial{
		{name: "TLS 1.2", serve: site(tls.VersionTLS12), ok: true, reason: "status 200…"},
		{name: "TLS 1.3", serve: site(tls.VersionTLS13), ok: true, reason: "status 200…"},
	})
}
