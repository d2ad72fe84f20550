package install

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRepository installs and upgrades with apt, from a web server with what deploy/repository makes.
func TestRepository(t *testing.T) {
	n, client := farm(t)
	folder, home := t.TempDir(), t.TempDir()
	publish := func(folder, home, version string) {
		t.Helper()
		client.Run("env", "XDG_DATA_HOME="+home, "SIGNING_KEY=", "../../../deploy/repository", folder, deb(version), dropIn(version))
	}
	listener, err := client.Listen("tcp", ":80")
	if err != nil {
		t.Fatal(err)
	}
	files := http.FileServer(http.Dir(folder))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("If-Modified-Since") // here, files change within a second
		files.ServeHTTP(w, r)
	})}
	go server.Serve(listener)
	defer server.Close()

	m := boot(t, n.Host("apt", "192.168.0.103/24"))
	m.sh("root", `rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/* /var/lib/apt/lists/*
		echo 'APT::Get::Assume-Yes true; APT::Update::Error-Mode any;' >/etc/apt/apt.conf.d/test`)
	publish(folder, home, older)
	m.sh("root", strings.ReplaceAll(installPage(t, "source"), "https://apt.example.org", "http://192.168.0.1"))
	m.write(file, services)
	m.run("systemctl", "enable", "--now", "ipvsd")
	m.runs(older)

	publish(folder, home, newer)
	unharmed(t, client, "apt upgrade", func() {
		m.sh("root", "apt update; apt upgrade")
		m.runs(newer)
	})
	unharmed(t, client, "back to the older version", func() {
		m.sh("root", "apt install --allow-downgrades ipvsd="+older+"-1")
		m.runs(older)
	})

	refused := func(what, script, reason string) {
		t.Helper()
		if out, err := m.as("root", script); err == nil || !strings.Contains(out, reason) {
			t.Errorf("%s: want apt to fail with %q: %v\n%s", what, reason, err, out)
		}
		m.runs(older)
	}
	tamper := func(pattern, old, new string) {
		t.Helper()
		paths, _ := filepath.Glob(filepath.Join(folder, pattern))
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err == nil {
				err = os.WriteFile(path, []byte(strings.Replace(string(text), old, new, 1)), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	const again = "rm -rf /var/lib/apt/lists/*; apt-get update"
	tamper("pool/*", "100644", "100664")
	refused("a changed package", "apt-get clean; apt-get upgrade", "Hash Sum mismatch")
	tamper("dists/stable/InRelease", "Label: ipvsd", "Label: other")
	refused("a changed InRelease", again, "is not signed")
	client.Run("find", folder, "-mindepth", "1", "-delete")
	publish(folder, t.TempDir(), newer)
	refused("another key", again, "is not signed")

	m.sh("root", "systemctl stop ipvsd; rm /var/lib/ipvsd/services.json")
	if out := m.sh("root", "apt-get purge ipvsd"); strings.Contains(out, "nothing to") {
		t.Errorf("a purge without virtual services speaks of them:\n%s", out)
	}
}
