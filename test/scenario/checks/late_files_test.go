package checks

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestFilesAppearAfterStart starts a director before the files of its checks exist, as before `kubeadm init`.
func TestFilesAppearAfterStart(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	authority, program := f.Path("ca.pem"), f.Path("check")
	checks := fmt.Sprintf("check = [{ type = 'http', follow_redirects = true, ca_file = %q },\n{ type = 'external', command = [%q] }]",
		authority, program)
	f.Start(scenario.WebBy("dr", "192.168.0.101", checks))
	lab.Eventually(t, "the director has the VIP", f.HoldsVIP)
	scenario.Says(t, f.Status().Config.Error, authority, program)

	certificate := pem.Block{Type: "CERTIFICATE", Bytes: selfSigned(t)}
	farm.WriteFile(t, authority, string(pem.EncodeToMemory(&certificate)), 0o644)
	lab.Eventually(t, "the status omits the CA file", func() bool { return !strings.Contains(f.Status().Config.Error, authority) })
	scenario.Says(t, f.Status().Config.Error, program)

	farm.WriteFile(t, program, "#!/bin/sh\n", 0o755)
	lab.Eventually(t, "the status has no problem", func() bool { return len(f.Status().Problems) == 0 })
}

func selfSigned(t *testing.T) []byte {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}
