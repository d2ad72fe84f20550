package checker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestNewAuthority: a running check follows the system's authorities, in the file and in the directory.
func TestNewAuthority(t *testing.T) {
	for _, anyName := range []bool{false, true} {
		other, ca, dir := newAuthority(t), newAuthority(t), t.TempDir()
		bundle := other.file(t)
		t.Setenv("SSL_CERT_FILE", bundle)
		t.Setenv("SSL_CERT_DIR", dir)
		target, _ := secureServer(t, ca.sign(t, time.Now().Add(time.Hour)), 0)
		p, err := compile(new(Spec{Type: HTTPS, Target: target, AnyName: anyName, Timeout: time.Minute}.normalized()), newEnv(), nil)
		if err != nil {
			t.Fatal(err)
		}
		day := int64(0)
		want := func(ok bool, changed string) {
			t.Helper()
			day++ // a file system's clock may be too coarse for two changes
			if err := os.Chtimes(changed, time.Time{}, time.Unix(day*86400, 0)); err != nil {
				t.Fatal(err)
			}
			if r := p.check(t.Context(), nil); r.OK != ok || !ok && !strings.Contains(r.Reason, "update-ca-certificates") {
				t.Errorf("any name %t: %+v, want %t", anyName, r, ok)
			}
		}
		want(false, bundle)
		ca.write(t, bundle)
		want(true, bundle)
		other.write(t, bundle)
		want(false, bundle)
		ca.write(t, filepath.Join(dir, "new.pem"))
		want(true, dir)
	}
}
