package checks

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSharedCertificateExpires keeps a site serving while all its real servers are down by their certificate.
func TestSharedCertificateExpires(t *testing.T) {
	const first, second = "192.168.0.101:443", "192.168.0.102:443"
	c := farm.NewCluster(t, 2)
	cert, caFile := expiringCertificate(t, "www.example.com", time.Minute)
	c.Nodes[0].WebTLS(":443", "web1", cert)
	two := c.Nodes[1].WebTLS(":443", "web2", cert)
	c.StartServices(fmt.Sprintf(`[[virtual]]
name = "site"
address = "192.168.0.105:443"
scheduler = "wrr"
real = ["192.168.0.101", "192.168.0.102"]
check = { type = "https", virtualhost = "www.example.com", ca_file = %q, interval = "2s", timeout = "2s" }
`, caFile))
	active := c.Directors[0]
	await := func(addr, verdict string, weight uint32) {
		t.Helper()
		lab.Within(t, 2*time.Minute, fmt.Sprintf("%s is %s with weight %d", addr, verdict, weight), func() bool {
			time.Sleep(time.Second)
			r := farm.FindReal(active.Status(), "site", addr)
			return r.Verdict == verdict && r.Weight == weight
		})
	}
	browse := func() *lab.Load { return c.Client.Load("https://192.168.0.105/", lab.Every(250*time.Millisecond)) }

	await(first, status.StateUp, 1)
	time.Sleep(time.Until(cert.Leaf.NotAfter) - 2*time.Second)
	load := browse()
	await(first, status.StateDown, 1)
	await(second, status.StateDown, 1)
	out, _ := active.Try("status")
	scenario.Says(t, out, "certificate expired")
	scenario.NoneFailed(t, load.Stop())

	two.Page("/", 502, "the application is dead")
	await(second, status.StateDown, 0)
	load = browse()
	time.Sleep(2 * time.Second)
	scenario.NoneFailed(t, load.Stop())
}

// expiringCertificate returns a certificate, and a file with which a check trusts it.
func expiringCertificate(t *testing.T, name string, left time.Duration) (cert tls.Certificate, caFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotAfter: time.Now().Add(left)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	caFile = t.TempDir() + "/ca.pem"
	farm.WriteFile(t, caFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), 0o644)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: template}, caFile
}
