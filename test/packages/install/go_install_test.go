package install

import (
	"debug/buildinfo"
	"os"
	"regexp"
	"strings"
	"testing"
)

// installPage returns the commands of docs/install.md whose block has this name.
func installPage(t *testing.T, name string) string {
	t.Helper()
	return namedBlock(t, "docs/install.md", name)
}

// namedBlock returns the code block of a page that has name=NAME after its language.
func namedBlock(t *testing.T, path, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range pageBlock.FindAllStringSubmatch(string(page), -1) {
		if block[2] == " name="+name {
			return block[3]
		}
	}
	t.Fatalf("%s has no block %s", path, name)
	return ""
}

// TestGoInstall looks at the programs of testdata/go-install.sh, and makes one a service as docs/install.md says.
func TestGoInstall(t *testing.T) {
	folder := os.Getenv(folderVar)
	n, client := farm(t)
	m := boot(t, n.Host("go-install", "192.168.0.103/24"))
	for program, version := range map[string]string{"go/bin/ipvsd": newer, "checkout-bin/ipvsd": `0\.0\.3-0\.\d{14}-[0-9a-f]{12}`} {
		if got := m.run(folder+"/"+program, "version"); !regexp.MustCompile("^ipvsd " + version + " go").MatchString(got) {
			t.Errorf("%s version: %s", program, got)
		}
		info, err := buildinfo.ReadFile(folder + "/" + program)
		if err != nil {
			t.Fatal(err)
		}
		for _, setting := range []string{"x509negativeserial=1", "tlsdemote256ecc=0"} {
			if !strings.Contains(info.String(), setting) {
				t.Errorf("%s lacks godebug %s of go.mod:\n%v", program, setting, info.Settings)
			}
		}
	}

	user := `sudo() { "$@"; }; export GOPATH=` + folder + "/go GOMODCACHE= GOPROXY=file://" + folder + "/proxy GOSUMDB=off\n"
	const inSourceTree = `cd "$(go list -m -f '{{.Dir}}' github.com/ipvsd/ipvsd@latest)"` + "\n"
	m.sh("root", user+inSourceTree+installPage(t, "unit"))
	m.write(file, alone)
	m.sh("root", "ipvsd cluster keygen -o "+keyFile+"; chown root: "+keyFile+"; systemctl enable --now ipvsd") // a key as scp leaves it
	m.runs(newer)
	if status := m.run("cat", "/proc/"+m.pid()+"/status"); !strings.Contains(status, "CapEff:\t0000000000003000") {
		t.Errorf("the director has other capabilities than with the package:\n%s", status)
	}
	m.awaitServed(client)
	unharmed(t, client, "reload and restart", func() {
		m.wantRefusal("ipvsd", file, "nonsense = 1\n"+alone, "ipvsd.toml:1")
		m.write(file, alone)
		m.sh("root", "systemctl reload ipvsd; systemctl restart ipvsd")
		m.runs(newer)
	})
}
