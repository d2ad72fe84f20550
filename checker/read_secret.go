package checker

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// maxSecret is the maximum length of a secret in bytes.
const maxSecret = 4 << 10

// maxPEM is the maximum size of a file of certificates or keys. All public authorities together need about 250 kB.
const maxPEM = 16 << 20

// ReadSecret returns the content of a file that holds one secret, without the line ending.
// Errors never contain the secret.
func ReadSecret(file string) (string, error) {
	f, err := host.ReadFile(file, host.ReadOptions{Limit: 2 * maxSecret, Head: true})
	if err != nil {
		return "", err
	}
	text := strings.TrimSuffix(strings.TrimSuffix(string(f.Data), "\n"), "\r")
	switch {
	case text == "":
		return "", fmt.Errorf("%s is empty", file)
	case len(text) > maxSecret:
		return "", fmt.Errorf("%s is longer than 4 KiB", file)
	case strings.ContainsAny(text, "\r\n\x00"):
		return "", fmt.Errorf("%s holds more than one line", file)
	}
	return text, nil
}

// password returns the password of the Spec, or "" if there is none. Each check reads the
// file again, so that a new password does not need a reload.
func (s *Spec) password() (string, error) { return s.Password.or("password file", s.PasswordFile) }

// secret returns the shared secret of the Spec, in the same way as password.
func (s *Spec) secret() (string, error) { return s.Secret.or("secret file", s.SecretFile) }

// Secret is a password in memory. It is never printed.
type Secret string

func (Secret) String() string   { return "…" }
func (Secret) GoString() string { return "…" }

// or returns the secret, or else that in the file.
func (s Secret) or(what, file string) (string, error) {
	if s != "" || file == "" {
		return string(s), nil
	}
	text, err := ReadSecret(file)
	if err != nil {
		return "", localError(what + ": " + err.Error())
	}
	return text, nil
}

func readPair(cert, key string) (*tls.Certificate, error) {
	var pair tls.Certificate
	certs, certErr := host.ReadFile(cert, host.ReadOptions{Limit: maxPEM})
	private, keyErr := host.ReadFile(key, host.ReadOptions{Limit: maxPEM})
	err := cmp.Or(certErr, keyErr)
	if err == nil {
		pair, err = tls.X509KeyPair(certs.Data, private.Data)
	}
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %s", cert, key, strings.TrimPrefix(err.Error(), "tls: "))
	}
	return &pair, nil
}
