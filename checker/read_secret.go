package checker

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// maxSecret is the maximum length of a secret in bytes.
const maxSecret = 4 << 10

// maxPEM is the maximum size of a file of certificates or keys. All public authorities together need about 250 kB.
const maxPEM = 16 << 20

// readText reads a file that a person has saved.
func readText(file string, limit int64) (string, error) {
	f, err := safefile.ReadFile(file, safefile.ReadOptions{Limit: limit})
	if err != nil {
		return "", err
	}
	text, err := escape.Text(f.Data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return string(text), nil
}

// ReadSecret returns the content of a file that holds one secret, without the line ending and
// without blank lines. Errors never contain the secret.
func ReadSecret(file string) (string, error) {
	all, err := readText(file, 4*maxSecret) // UTF-16 needs twice the bytes
	if err != nil && !errors.Is(err, safefile.ErrTooLarge) {
		return "", err
	}
	lines := slices.DeleteFunc(strings.Split(all, "\n"), func(line string) bool { return strings.TrimSpace(line) == "" })
	text := strings.Join(lines, "\n")
	switch {
	case err != nil || len(text) > maxSecret:
		return "", fmt.Errorf("%s is longer than 4 KiB", file)
	case text == "":
		return "", fmt.Errorf("%s is empty", file)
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

// readPEM reads a file of certificates or keys. It drops the spaces that pasting adds to lines.
func readPEM(file string) ([]byte, error) {
	text, err := readText(file, maxPEM)
	if strings.HasPrefix(text, "\x30\x82") || strings.HasPrefix(text, "\x30\x81") { // a long ASN.1 sequence
		return nil, fmt.Errorf("%s is binary (DER or PKCS #12); convert it to PEM with openssl", file)
	}
	var clean []byte
	for line := range strings.Lines(text) {
		clean = append(append(clean, strings.Join(strings.Fields(line), " ")...), '\n')
	}
	return clean, err
}

func readPair(cert, key string) (*tls.Certificate, error) {
	var pair tls.Certificate
	certs, certErr := readPEM(cert)
	private, keyErr := readPEM(key)
	err := cmp.Or(certErr, keyErr)
	if err == nil {
		pair, err = tls.X509KeyPair(certs, private)
	}
	if err != nil && bytes.Contains(private, []byte("ENCRYPTED")) {
		err = errors.New("the key has a passphrase; remove it with `openssl pkey`")
	}
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %s", cert, key, strings.TrimPrefix(err.Error(), "tls: "))
	}
	return &pair, nil
}
