package render

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
)

func TestRoleWithOnlyMarks(t *testing.T) {
	const (
		marks   = "[[virtual]]\nfwmark = 1\nfamily = \"ipv4\"\nreal = [{ address = \"192.0.2.1\" }]\ncheck = { type = \"ping\" }\n"
		managed = "VIPs managed by another program"
	)
	for _, c := range []struct {
		name, text string
		st         status.Status
		want       string
	}{
		{"ipvsd.toml", marks, status.Status{Active: true}, "active"},
		{"ipvsd.toml", "[director]\nmanage_addresses = false\n" + marks, status.Status{Active: true}, managed},
		{"ldirectord.cf", "virtual=1\n\treal=192.0.2.1 gate\n", status.Status{Active: true}, managed},
		{"ipvsd.toml", marks, status.Status{Active: true, Addresses: []status.Address{{State: status.AddressAdded}}}, "active"},
		{"ipvsd.toml", marks, status.Status{Cluster: &cluster.Status{}}, "standby"},
	} {
		c.st.Virtuals = []status.Virtual{{Service: "fwmark 1/ipv4"}}
		c.st.Config.File = filepath.Join(t.TempDir(), c.name)
		if err := os.WriteFile(c.st.Config.File, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := Role(&c.st); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.name, c.text, got, c.want)
		}
	}
}

func TestVIPOnLoopback(t *testing.T) {
	for want, address := range map[string]status.Address{
		"  only on lo, managed": {Interface: "lo", State: status.AddressOwn, Unmanaged: true},
		"  here, managed":       {Interface: "eth0", State: status.AddressOwn, Unmanaged: true},
		"  added by ipvsd":      {Interface: "lo", State: status.AddressAdded},
	} {
		var r renderer
		r.addresses([]status.Address{address})
		if got := r.out.String(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestAdoptIsNamedBesideVIPThatIsNotRestored(t *testing.T) {
	for _, want := range []bool{true, false} {
		var r renderer
		r.addresses([]status.Address{{Interface: "eth0", State: status.AddressOwn, NotRestored: want}})
		if got := strings.Contains(r.out.String(), "ipvsd adopt"); got != want {
			t.Errorf("not restored: %t; got %q", want, r.out.String())
		}
	}
}
