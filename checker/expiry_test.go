package checker

import (
	"crypto/x509"
	"testing"
	"time"
)

func TestOddExpiryCanBeEncoded(t *testing.T) {
	for sent, want := range map[string]string{
		"20300102030405Z":     "2030-01-02T03:04:05Z",
		"20300102030405+2400": "2030-01-01T03:04:05Z",
		"99991231235959-0100": "9999-12-31T23:59:59Z",
		"00000101000000+0100": "1970-01-01T00:00:00Z",
	} {
		notAfter, err := time.Parse("20060102150405Z0700", sent) // as crypto/x509 does
		if err != nil {
			t.Fatal(err)
		}
		if got, err := earliestExpiry([]*x509.Certificate{{NotAfter: notAfter}}).MarshalText(); string(got) != want {
			t.Errorf("%s: got %q and error %v, want %s", sent, got, err, want)
		}
	}
}
