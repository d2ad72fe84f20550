package checker

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

func TestAgentsOfHAProxy(t *testing.T) {
	tryAll(t, Spec{Type: Agent}, []trial{
		{name: "CR", serve: plays("* up 50%\r"), ok: true, reason: "the agent answers up 50%"},
		{name: "no line end", serve: hangsUp("up"), ok: true, reason: "the agent answers up"},
		{name: "more words", serve: hangsUp("up load=0.3\n"), ok: true, reason: "the agent answers up load=0.3"},
		{name: "down with more words", serve: hangsUp("down for repair\n"), reason: "the agent answers down"},
	})
	if r := parseWeightLine("", "75.5%"); !r.OK || r.Percent != 75 {
		t.Errorf("got %+v", r)
	}
}

func TestSIPChallenge(t *testing.T) {
	challenges := func(c net.Conn) {
		_, headers, _ := strings.Cut(request(c), "\r\n")
		_, _ = io.WriteString(c, "SIP/2.0 401 Unauthorized\r\n"+headers)
	}
	tryAll(t, Spec{Type: SIP, Protocol: "tcp"}, []trial{
		{name: "default", serve: challenges, ok: true, reason: "SIP status 401 Unauthorized"},
		{name: "only 200", serve: challenges, with: func(s *Spec) { s.Status = "200" }, reason: "SIP status 401 Unauthorized"},
	})
}

func TestOracleNewHandshake(t *testing.T) {
	config := &tls.Config{Certificates: []tls.Certificate{(*authority)(nil).sign(t, time.Now().Add(time.Hour))}}
	serve := func(c net.Conn) {
		for _, reply := range []string{"\x00\x08\x00\x00\x0b\x08\x00\x00", "\x00\x20\x00\x00\x02" + string(make([]byte, 27))} {
			secure := tls.Server(c, config)
			_, _ = readTNS(secure)
			_, _ = io.WriteString(secure, reply)
		}
	}
	tryAll(t, Spec{Type: Oracle, Database: "orders", TLS: true, Insecure: true}, []trial{
		{name: "RESEND", serve: serve, ok: true, reason: "accepted by the listener"},
	})
}

func TestRSAKeyExchange(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}},
		MaxVersion:   tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_256_CBC_SHA},
	}
	tryAll(t, Spec{Type: HTTPS, Insecure: true}, []trial{
		{name: "old", serve: within(config, says(page("x"))), ok: true, reason: "status 200"},
	})
}

func TestLDAPUnbind(t *testing.T) {
	if got := ldapOperation(3, ldapUnbind); string(got) != "\x30\x05\x02\x01\x03\x42\x00" {
		t.Errorf("% x", got)
	}
}
