package convert

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/convert/emit"
)

func TestDetect(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       Format
	}{
		{"x", "checktimeout=3\nvirtual=192.0.2.1:80\n\treal=192.0.2.2:80 gate\n", Ldirectord},
		{"x", "   virtual=192.0.2.1:80\n       real=192.0.2.2:80 gate\n", Ldirectord},
		{"x", "# logfile\nlogfile=\"local0\"\n", Ldirectord},
		{"x", "! Configuration File\nglobal_defs {\n}\nvrrp_instance VI_1 {\n  virtual_ipaddress {\n 192.0.2.1\n }\n}\n", Keepalived},
		{"x", "virtual_server 192.0.2.1 80 {\n  lb_algo wrr\n}\n", Keepalived},
		{"x", "include /etc/keepalived/conf.d/*.conf\n", Keepalived},
		{"x", "keepalive 2\ndeadtime 30\nbcast eth0\nnode lb1 lb2\n", Heartbeat},
		{"x", "lb1 192.0.2.1 ldirectord::ldirectord.cf\n", Heartbeat},
		{"x", "lb1 IPaddr2::192.0.2.1/24/eth0\n", Heartbeat},
		{"/etc/ha.d/authkeys", "auth 1\n1 sha1 secret\n", Heartbeat},
		{"x", "auth 1\n1 sha1 secret\n", Heartbeat},
		{"x", "", ""},
		{"ipvsd.toml", "[check]\ntype = \"http\"\n\n[[virtual]]\naddress = \"192.0.2.1:80\"\n", IPVSD},
		{"x", "# nothing\n", ""},
		{"x", "virtual=192.0.2.1:80\n\treal=192.0.2.2:80 gate\n#virtual=192.0.2.1:443\n#\treal=192.0.2.2:443 masq\n#\treal=192.0.2.3:443 masq\n#\treal=192.0.2.4:443 masq\n", Ldirectord},
		{"x", "vrrp_instance VI_1 {\n}\n!virtual=192.0.2.1:80\n !\treal=192.0.2.2:80 gate\n! lb1 192.0.2.9\n", Keepalived},
		{"x", "node lb1\n#virtual=192.0.2.1:80\n #real=192.0.2.2:80 gate\n", Heartbeat},
		{"x", "#\treal=192.0.2.2:443 masq\n", ""},
		{"/etc/ha.d/ldirectord.cf", "# Dummy configuration file.\n", Ldirectord},
		{"/etc/keepalived/keepalived.conf", "! none yet\n", Keepalived},
		{"keepalived.conf", "virtual=192.0.2.1:80\n\treal=192.0.2.2:80 gate\n", Ldirectord},
		{"x", "[Unit]\nDescription=x\n", ""},
	} {
		if got := Detect(File{Name: c.name, Data: []byte(c.text)}); got != c.want {
			t.Errorf("Detect(%q) = %q, want %q", c.text, got, c.want)
		}
	}
}

func TestSort(t *testing.T) {
	files := []File{{Name: "b"}, {Name: "a"}}
	got := Sort([]Note{{File: "a", Line: 1, Text: "3"}, {File: "b", Line: 7, Text: "2"}, {File: "b", Line: 2, Text: "1"}, {File: "b", Line: 7, Text: "2"}}, files)
	want := []string{"b:2: note: 1", "b:7: note: 2", "a:1: note: 3"}
	if len(got) != len(want) {
		t.Fatalf("%v", got)
	}
	for i := range want {
		if got[i].String() != want[i] {
			t.Errorf("%d: %s, want %s", i, got[i], want[i])
		}
	}
}

// TestEqualNotes: equal notes are printed once with all lines, and all settings
// that ipvsd does not need are in the last one.
func TestEqualNotes(t *testing.T) {
	var notes []Note
	for _, line := range []int{30, 3, 4, 5, 6, 9, 10, 9} {
		notes = append(notes, Note{File: "a", Line: line, Text: "lost", Dropped: true})
	}
	notes = append(notes,
		Note{File: "a", Line: 1, Text: "state", Unneeded: true}, Note{File: "a", Line: 2, Text: "version", Unneeded: true},
		Note{File: "a", Line: 8, Text: "state", Unneeded: true}, Note{File: "a", Line: 7, Text: "lost"}, Note{File: "a", Line: 8, Text: "lost"})
	var got []string
	for _, n := range Sort(notes, []File{{Name: "a"}}) {
		got = append(got, n.String())
	}
	want := []string{"a:3: lost (also lines 4-6, 9, 10, 30)", "a:7: note: lost (also line 8)", "a: note: not needed in ipvsd: state, version"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}

	notes = nil
	for i := range 100 {
		notes = append(notes, Note{File: "a", Line: 2*i + 1, Text: "lost"})
	}
	if got := Sort(notes, nil)[0].String(); !strings.HasSuffix(got, ", 79, 81 and 59 more)") {
		t.Error(got)
	}
}

func TestProfile(t *testing.T) {
	for _, c := range []struct {
		directors  int
		old, usual time.Duration
		want       string
	}{
		{2, 279 * time.Millisecond, 3 * time.Second, "fast"},
		{2, 280 * time.Millisecond, 3 * time.Second, "standard"},
		{3, 300 * time.Millisecond, 3 * time.Second, "fast"}, // the majority needs 340 ms
		{3, 340 * time.Millisecond, 3 * time.Second, "standard"},
		{2, 2999 * time.Millisecond, 30 * time.Second, "standard"},
		{2, 3 * time.Second, 3 * time.Second, ""},
		{2, 6 * time.Second, 3 * time.Second, "relaxed"},
		{2, 10 * time.Second, 30 * time.Second, ""},
	} {
		var doc emit.Document
		doc.Table("cluster").Set("join", make([]string, c.directors))
		if got := Profile(doc.Table("cluster"), c.old, c.usual); got != c.want {
			t.Errorf("%d directors, %s: %q, want %q", c.directors, c.old, got, c.want)
		}
	}
}

func TestPort(t *testing.T) {
	shop := Options{Port: func(name, protocol string) (uint16, bool) { return 7, name == "shop" && protocol != "udp" }}
	for _, c := range []struct {
		name, protocol string
		want           uint16
		ok             bool
	}{
		{"www", "tcp", 80, true},
		{"http", "udp", 0, false},
		{"http", "", 80, true},
		{"radius", "", 1812, true},
		{"domain", "udp", 53, true},
		{"bad", "", 0, false},
		{"shop", "tcp", 7, true},
		{"shop", "udp", 0, false},
	} {
		if got, ok := shop.LookupPort(c.name, c.protocol); got != c.want || ok != c.ok {
			t.Errorf("%s/%s: %d %t", c.name, c.protocol, got, ok)
		}
	}
	if got, ok := (Options{}).LookupPort("www", "tcp"); got != 80 || !ok {
		t.Errorf("www: %d %t", got, ok)
	}
}

func TestSecretPath(t *testing.T) {
	if got := (Options{}).SecretPath("192.0.2.1:80 / passwd"); got != "/etc/ipvsd/192.0.2.1-80---passwd.secret" {
		t.Error(got)
	}
	if got := (Options{SecretDir: "/tmp/x/"}).SecretPath("../../etc/shadow"); got != "/tmp/x/etc-shadow.secret" {
		t.Error(got)
	}
}
