package keepalived

import "path"

// clientCertificate has the files that each SSL_GET presents to its server.
type clientCertificate struct{ cert, key string }

// readSSL reads the blocks SSL.
func (ns *notes) readSSL(blocks []*node) clientCertificate {
	for _, n := range blocks {
		ns.dropRest(n, sslKept, sslWords)
	}
	cert, key := inner(blocks, "certificate"), inner(blocks, "key")
	if cert == nil && key == nil {
		return clientCertificate{}
	}
	if !path.IsAbs(cert.arg(0)) || !path.IsAbs(key.arg(0)) {
		ns.noteDropped(blocks[0], "a client certificate needs both certificate and key, with absolute paths; "+
			"write client_cert and client_key in [virtual.check]")
		return clientCertificate{}
	}
	ns.noteDropped(key, "https checks use this file as client_key; make sure that the user ipvsd can read it and the certificate")
	return clientCertificate{cert.arg(0), key.arg(0)}
}
