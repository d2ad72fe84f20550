package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// emptyPackage builds a package without files.
func emptyPackage(t *testing.T, name, version, arch, description string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "install", "-d", "-m", "755", dir+"/tree/DEBIAN")
	control := "Package: " + name + "\nVersion: " + version + "\nArchitecture: " + arch +
		"\nMaintainer: test\nDescription: " + description + "\n"
	if err := os.WriteFile(dir+"/tree/DEBIAN/control", []byte(control), 0o644); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, name+"_"+version+"_"+arch+".deb")
	run(t, "dpkg-deb", "-b", dir+"/tree", path)
	return path
}

// offered returns the packages that this machine's apt finds in a repository, for an architecture.
func offered(t *testing.T, folder, arch string) string {
	t.Helper()
	const script = `cd "$1"; mkdir -p etc/apt/apt.conf.d etc/apt/preferences.d var/lib/apt/lists var/cache/apt; ln -s "$2" repository
		echo "deb [signed-by=$1/repository/ipvsd.gpg] file:$1/repository stable main" >etc/apt/sources.list
		echo "Dir \"$1\"; APT::Architecture $3; APT::Architectures $3; APT::Sandbox::User $(id -un);" >apt.conf
		export APT_CONFIG=$1/apt.conf
		apt-get -qq --error-on=any update
		apt-cache show ipvsd ipvsd-ldirectord | sed -n 's,^Filename: pool/,,p' | LC_ALL=C sort | xargs`
	return strings.TrimSpace(run(t, "sh", "-ec", script, "sh", t.TempDir(), folder, arch))
}

// TestRepositoryKeys is about which key signs and what is refused. The package install has the real packages and a web server.
func TestRepositoryKeys(t *testing.T) {
	data := t.TempDir()
	t.Setenv("XDG_DATA_HOME", data)
	t.Setenv("GNUPGHOME", t.TempDir())
	run(t, "chmod", "700", os.Getenv("GNUPGHOME"))
	t.Cleanup(func() { run(t, "gpgconf", "--kill", "gpg-agent") })
	run(t, "gpg", "--batch", "--passphrase", "", "--quick-generate-key", "new@example.org", "ed25519")
	run(t, "gpg", "--batch", "--passphrase", "", "--cert-digest-algo", "SHA1", "--quick-generate-key", "old@example.org", "rsa2048")
	var debs [2][]string
	for i, v := range []string{"1-1", "2-1"} {
		debs[i] = []string{
			emptyPackage(t, "ipvsd", v, "amd64", "a"), emptyPackage(t, "ipvsd", v, "arm64", "a"),
			emptyPackage(t, "ipvsd-ldirectord", v, "all", "a"),
		}
	}
	mine, made := t.TempDir()+"/my repository", t.TempDir()+"/made"
	for _, c := range []struct {
		folder, key string
		debs        []string
		ok          bool
		says        string
	}{
		{mine, "nobody@example.org", debs[0], false, "must name exactly one key"},
		{mine, "example.org", debs[0], false, "must name exactly one key"},
		{mine, "old@example.org", debs[0], false, "certified with SHA-1"},
		{mine, "new@example.org", debs[0], true, "ready for a web server"},
		{mine, "new@example.org", debs[1], true, "ready for a web server"},
		{mine, "new@example.org", debs[1], true, "ready for a web server"},
		{mine, "new@example.org", []string{emptyPackage(t, "ipvsd", "2-1", "amd64", "changed")}, false, "a different package with the name"},
		{mine, "", debs[1], false, "is signed with a different key"},
		{made, "", debs[0], true, "Keep a copy of " + data},
		{made, "", debs[1], true, "SIGNING_KEY is not set"},
		{made, "new@example.org", debs[1], false, "is signed with a different key"},
	} {
		cmd := exec.Command(root+"/deploy/repository", append([]string{c.folder}, c.debs...)...)
		cmd.Env = append(os.Environ(), "SIGNING_KEY="+c.key)
		if out, err := cmd.CombinedOutput(); (err == nil) != c.ok || !strings.Contains(string(out), c.says) {
			t.Fatalf("%s with the key %q: want %q: %v\n%s", c.folder, c.key, c.says, err, out)
		}
	}
	for _, folder := range []string{mine, made} {
		for _, arch := range []string{"amd64", "arm64"} {
			want := "ipvsd-ldirectord_1-1_all.deb ipvsd-ldirectord_2-1_all.deb ipvsd_1-1_" + arch + ".deb ipvsd_2-1_" + arch + ".deb"
			if got := offered(t, folder, arch); got != want {
				t.Errorf("%s has for %s:\n%s\nwant\n%s", folder, arch, got, want)
			}
		}
		if got := run(t, "sh", "-c", `ls -A "$1"; find "$1" ! -perm -o=r`, "sh", folder); got != "dists\nipvsd.gpg\npool\n" {
			t.Errorf("%s has other files, or some that a web server can't read:\n%s", folder, got)
		}
	}
}
