package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"
)

// serverName is in the certificate of each real server.
const serverName = "www.example.org"

type keyGenerator func() (crypto.Signer, error)

func p256() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }
func p384() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P384(), rand.Reader) }

// identity is a certificate with its key.
type identity struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// authority makes a certificate authority. Without an issuer, it is a root.
func (b *bench) authority(name string, generate keyGenerator, issuer *identity) *identity {
	key, err := generate()
	b.stage.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	if issuer == nil {
		issuer = &identity{template, key}
	}
	return b.issue(template, key, issuer)
}

// leaf makes a server's certificate. Each has another serial number.
func (b *bench) leaf(key crypto.Signer, issuer *identity) *identity {
	return b.issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: serverName}, DNSNames: []string{serverName},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, key, issuer)
}

func (b *bench) issue(template *x509.Certificate, key crypto.Signer, issuer *identity) *identity {
	template.NotBefore = time.Now().Add(-time.Hour)
	template.NotAfter = time.Now().AddDate(0, 3, 0)
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.cert, key.Public(), issuer.key)
	b.stage.must(err)
	cert, err := x509.ParseCertificate(der)
	b.stage.must(err)
	return &identity{cert, key}
}

func (i *identity) certPEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.cert.Raw}))
}

func (b *bench) keyPEM(key crypto.Signer) string {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	b.stage.must(err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}
