package gossip

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// A stream is TLS 1.3 on the cluster's TCP port. Each side shows a certificate with its name, whose key is derived
// from the cluster's. memberlist's own streams never begin with the byte of a TLS handshake.
const tlsHandshake = 22

// Dial opens a stream to the Options.Serve of a director whose Member.Streams is true.
func (g *Gossip) Dial(name string) (net.Conn, error) {
	n := g.network.Load()
	if n == nil {
		return nil, errors.New("this director isn't listening")
	}
	m := g.view.get(name)
	if !m.Streams {
		return nil, errors.New("it has not joined the cluster")
	}
	c, err := n.DialTimeout(m.Addr.String(), dialTimeout)
	if err != nil {
		return nil, err
	}
	secure, _, err := g.secure(c.(*stream), tls.Client)
	if err != nil {
		_ = c.Close()
	}
	return secure, err
}

func (g *Gossip) serveStream(s *stream) {
	if g.opts.Serve == nil {
		return
	}
	if secure, from, err := g.secure(s, tls.Server); err == nil { // the other side reports an error
		g.opts.Serve(from, secure)
	}
}

// secure does the handshake, and returns the name of the other side.
func (g *Gossip) secure(s *stream, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, string, error) {
	config, err := streamConfig(g.opts.Name, g.keyring.Keys())
	if err != nil {
		return nil, "", err
	}
	c := side(s, config)
	_ = s.SetDeadline(time.Now().Add(streamTimeout))
	if err := c.Handshake(); err != nil {
		return nil, "", fmt.Errorf("handshake: %w", err)
	}
	_ = s.SetDeadline(time.Time{})
	s.trusted.Store(true)
	if raw, err := s.Conn.(*net.TCPConn).SyscallConn(); err == nil {
		_ = setClass(raw, 0) // a large transfer must not share a queue with the election
	}
	return c, c.ConnectionState().PeerCertificates[0].Subject.CommonName, nil
}

// streamConfig shows the first key, and accepts all.
func streamConfig(name string, keys []Key) (*tls.Config, error) {
	if len(keys) == 0 {
		keys = []Key{{}} // Options.Insecure
	}
	own := keys[0].signer()
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, own.Public(), own)
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: own}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // there is no authority; VerifyConnection compares the key
		VerifyConnection: func(state tls.ConnectionState) error {
			shown := state.PeerCertificates[0].PublicKey
			if !slices.ContainsFunc(keys, func(k Key) bool { return k.signer().Public().(ed25519.PublicKey).Equal(shown) }) {
				return errors.New("it has a different cluster key")
			}
			return nil
		},
	}, err
}

func (k Key) signer() ed25519.PrivateKey {
	seed := sha256.Sum256(append([]byte("ipvsd cluster stream key\x00"), k[:]...))
	return ed25519.NewKeyFromSeed(seed[:])
}
