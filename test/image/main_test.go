//go:build image

// Package image runs the container image under runc and Docker on hosts of the lab: make test-image.
package image

import (
	"bytes"
	"crypto/x509"
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	root      = "../.."
	folderVar = "IPVSD_IMAGES" // the folder with the results of buildScript
)

// buildScript builds the image twice, and lets skopeo choose each architecture from the archive.
const buildScript = `
make image IMAGE_FILE="$1/first.tar"
(umask 077; TZ=Asia/Tokyo make image IMAGE_FILE="$1/second.tar")
for arch in amd64 arm64; do
	skopeo --insecure-policy --override-arch $arch copy "oci-archive:$1/first.tar" "oci:$1/layout:$arch"
done
`

func TestMain(m *testing.M) {
	lab.Suite{
		Prepare:  buildImages,
		Separate: true,
		Mem:      map[string]string{"TestFlood": "256M"},
		Long:     []string{"TestDockerSingleDirector"},
	}.Main(m)
}

// buildImages builds them outside of the lab, where the Go tool is quick, unless the environment names their folder.
func buildImages(dir string) error {
	if os.Getenv(folderVar) != "" {
		return nil
	}
	cmd := exec.Command("bash", "-euc", buildScript, "bash", dir)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the image: %v\n%s", err, out)
	}
	return os.Setenv(folderVar, dir)
}

func built(name string) string { return filepath.Join(os.Getenv(folderVar), name) }

// unpack returns a runtime bundle of the image: the folder rootfs, and config.json with the image's command.
func unpack(t *testing.T, arch string) string {
	t.Helper()
	bundle := filepath.Join(t.TempDir(), "bundle")
	if out, err := exec.Command("umoci", "unpack", "--image", built("layout:"+arch), bundle).CombinedOutput(); err != nil {
		t.Fatalf("umoci: %v\n%s", err, out)
	}
	return bundle
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return content
}

func TestReproducible(t *testing.T) {
	if !bytes.Equal(read(t, built("first.tar")), read(t, built("second.tar"))) {
		t.Error("a second build, with another umask and time zone, has other bytes")
	}
}

func TestContents(t *testing.T) {
	for arch, machine := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
		rootfs := filepath.Join(unpack(t, arch), "rootfs")
		binary, err := elf.NewFile(bytes.NewReader(read(t, rootfs, "usr/bin/ipvsd")))
		must(t, err)
		if binary.Machine != machine {
			t.Errorf("%s: the binary is for %v", arch, binary.Machine)
		}
		if !x509.NewCertPool().AppendCertsFromPEM(read(t, rootfs, "etc/ssl/certs/ca-certificates.crt")) {
			t.Errorf("%s: no CA certificates", arch)
		}
		licenses, err := exec.Command("zcat", filepath.Join(rootfs, "usr/share/doc/ipvsd/licenses.gz")).Output()
		must(t, err)
		if !bytes.Contains(licenses, []byte("=== github.com/moby/ipvs ")) {
			t.Errorf("%s: the licenses lack that of moby/ipvs", arch)
		}
	}
}
