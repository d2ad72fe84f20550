package instance

import (
	"strings"
	"testing"
)

func TestIsDaemon(t *testing.T) {
	for _, tt := range []struct {
		line, file       string
		daemon, original bool
	}{
		{"/usr/bin/perl -w /usr/sbin/ldirectord start", "", true, true},
		{"/usr/bin/perl -w /usr/sbin/ldirectord.distrib -d -- /etc/ldirectord.cf try-restart", "/etc/ldirectord.cf", true, true},
		{"/etc/ha.d/resource.d/ldirectord ldirectord.cf start", "ldirectord.cf", true, false},
		{"/usr/bin/ipvsd ldirectord web.cf start", "web.cf", true, false},
		{"/usr/sbin/ldirectord web.cf status", "web.cf", false, false},
		{"vi /etc/ha.d/ldirectord.cf", "", false, false},
		{"systemctl start ldirectord", "", false, false},
		{"", "", false, false},
	} {
		p := Process{PID: -1, args: strings.Fields(tt.line)}
		if file, _ := p.command(); file != tt.file || p.isDaemon() != tt.daemon || p.IsOriginal() != tt.original {
			t.Errorf("%q: file %q, daemon %t, original %t", tt.line, file, p.isDaemon(), p.IsOriginal())
		}
	}
}

func TestSocketsDiffer(t *testing.T) {
	long := "/etc/ha.d/" + strings.Repeat("x", 200)
	seen := map[string]bool{}
	for _, path := range []string{"/etc/ha.d/web.cf", "/etc/ha.d/conf/web.cf", "/etc/web.cf", long + "1", long + "2"} {
		socket := Instance{Abs: path}.Socket()
		if seen[socket] || len(socket) > 107 {
			t.Errorf("%s has the socket %s", path, socket)
		}
		seen[socket] = true
	}
}
