package checker

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// trustStore is where the certificate authorities are: a file with many, and directories joined by ":".
type trustStore struct{ file, dirs string }

// trustStore returns the authorities of a check without a CA file. The variables are those of OpenSSL and libwww-perl.
func (s *Spec) trustStore() trustStore {
	lwp := trustStore{
		file: cmp.Or(os.Getenv("PERL_LWP_SSL_CA_FILE"), os.Getenv("HTTPS_CA_FILE")),
		dirs: cmp.Or(os.Getenv("PERL_LWP_SSL_CA_PATH"), os.Getenv("HTTPS_CA_DIR")),
	}
	if s.Quirks.LWP && s.Type == HTTPS && lwp != (trustStore{}) {
		return lwp
	}
	return systemTrustStore()
}

// SystemAuthorities returns the certificate authorities that the system has now, for tls.Config.RootCAs. It returns the same
// pool until their files change, so the caller must not modify it. nil stands for the pool of crypto/x509.
func SystemAuthorities() (*x509.CertPool, error) { return systemTrustStore().current() }

func systemTrustStore() trustStore {
	return trustStore{
		file: cmp.Or(os.Getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt"),
		dirs: cmp.Or(os.Getenv("SSL_CERT_DIR"), "/etc/ssl/certs"),
	}
}

// version returns a text that changes with the file, and with the list of files in a directory.
func (t trustStore) version() (version string) {
	for _, path := range append(filepath.SplitList(t.dirs), t.file) {
		if info, err := os.Stat(path); err == nil {
			version += fmt.Sprintln(info.ModTime().UnixNano(), info.Size())
		}
	}
	return version
}

// read skips what is no certificate. It returns an error only if a later try may find more.
func (t trustStore) read() (*x509.CertPool, error) {
	bundle, err := os.ReadFile(t.file)
	if isLocalError(err) {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(bundle)
	for _, dir := range filepath.SplitList(t.dirs) {
		entries, err := os.ReadDir(dir)
		if isLocalError(err) {
			return nil, err
		}
		for _, e := range entries {
			text, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if isLocalError(err) {
				return nil, err
			}
			if !bytes.Contains(bundle, text) { // most are, and parsing takes time
				pool.AppendCertsFromPEM(text)
			}
		}
	}
	return pool, nil
}

// authorities has the content of trust stores for the whole process. crypto/x509 would read that of the system only once.
var authorities = struct {
	sync.Mutex
	pools map[trustStore]versionedPool
}{pools: map[trustStore]versionedPool{}}

type versionedPool struct {
	pool    *x509.CertPool
	version string
}

// current returns nil, which stands for the pool of crypto/x509, on a system that has its authorities elsewhere.
func (t trustStore) current() (*x509.CertPool, error) {
	authorities.Lock()
	defer authorities.Unlock()
	version := t.version()
	if kept := authorities.pools[t]; kept.version == version {
		return kept.pool, nil
	}
	pool, err := t.read()
	if err != nil {
		return nil, err
	}
	if pool.Equal(x509.NewCertPool()) {
		pool = nil
	}
	authorities.pools[t] = versionedPool{pool, version}
	return pool, nil
}
