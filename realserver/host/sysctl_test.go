package host

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestSysctls(t *testing.T) {
	root := t.TempDir()
	const dotted Sysctl = "net/ipv4/conf/eth0.7/rp_filter"
	if s := dotted.String(); s != "net.ipv4.conf.eth0/7.rp_filter" {
		t.Errorf("name for sysctl(8): %s", s)
	}
	want := map[Sysctl]string{dotted: "1", "net/ipv4/conf/all/rp_filter": "0", "net/ipv4/vs/sync_threshold": "3 50"}
	for s, value := range want {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, string(s))), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, string(s)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := s.Set(root, value); err != nil {
			t.Fatal(err)
		}
	}
	got, err := Sysctls(root, "net/ipv4/conf/*/rp_filter", "net/ipv4/vs/*", "net/ipv6/*")
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestSysctlPath(t *testing.T) {
	original := hostNetIsMounted
	t.Cleanup(func() { hostNetIsMounted = original })
	for _, tt := range []struct {
		name    string
		mounted bool
		root    string
		key     Sysctl
		want    string
	}{
		{"ordinary host", false, ProcSys, "net/ipv4/ip_forward", "/proc/sys/net/ipv4/ip_forward"},
		{"container", true, ProcSys, "net/ipv4/ip_forward", "/host/proc/sys/net/ipv4/ip_forward"},
		{"the folder itself", true, ProcSys, "net", "/host/proc/sys/net"},
		{"not a network setting", true, ProcSys, "vm/min_free_kbytes", "/proc/sys/vm/min_free_kbytes"},
		{"another root", true, "/fake", "net/ipv4/ip_forward", "/fake/net/ipv4/ip_forward"},
	} {
		hostNetIsMounted = func() bool { return tt.mounted }
		if got := tt.key.Path(tt.root); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestIsWritableProcfs(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]bool{"/proc/self": true, dir: false, dir + "/missing": false} {
		if got := isWritableProcfs(path); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestSysctlsAtBoot(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"/usr/lib/sysctl.d/10-package.conf":     "net.a = 1\n-net.b=1\n",
		"/etc/sysctl.d/20-own.conf":             "net.b = 2\n net.c = 2\n# net.a = 2\n; net.a = 2\n",
		"/usr/lib/sysctl.d/20-own.conf":         "net.hidden = 1\n",
		"/run/sysctl.d/30-late.conf":            "net/c = 3\r\nnet.eth0/7.d = 3 50\nnet/eth0.7/e = 3",
		"/usr/local/lib/sysctl.d/35-local.conf": "net.f = 5\n",
		"/usr/lib/sysctl.d/35-local.conf":       "net.f = 6\n",
		"/etc/sysctl.d/40-old.conf.bak":         "net.a = 4\n",
	} {
		if err := os.MkdirAll(filepath.Dir(root+name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	values, files := SysctlsAtBoot(root)
	want := map[Sysctl]string{"net/a": "1", "net/b": "2", "net/c": "3", "net/f": "5", "net/eth0.7/d": "3 50", "net/eth0.7/e": "3"}
	if !maps.Equal(values, want) || files["net/c"] != "/run/sysctl.d/30-late.conf" {
		t.Errorf("got %v from %v, want %v", values, files, want)
	}
}
