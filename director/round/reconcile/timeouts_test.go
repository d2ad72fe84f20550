package reconcile

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestTimeoutOfDatabases(t *testing.T) {
	const database, web = "address = '192.0.2.10:5432'\n", "address = '192.0.2.10:80'\n"
	type kernel struct {
		tcp    uint32
		raised bool
	}
	for _, c := range []struct {
		name, keys string
		foreign    int
		have, want kernel
	}{
		{"first start", database, 0, kernel{900, false}, kernel{10800, true}},
		{"restart", database, 0, kernel{10800, true}, kernel{10800, true}},
		{"reboot", database, 0, kernel{900, true}, kernel{10800, true}},
		{"ipvsadm --set", database, 0, kernel{3600, true}, kernel{3600, false}},
		{"the file's value", database + "[ipvs]\ntcp_timeout = '15m'", 0, kernel{10800, true}, kernel{900, false}},
		{"another program's service", database, 1, kernel{900, false}, kernel{900, false}},
		{"a web service", web, 0, kernel{10800, true}, kernel{900, false}},
		{"the operator's three hours", web, 0, kernel{10800, false}, kernel{10800, false}},
		{"no IPVS", database, 0, kernel{}, kernel{}},
	} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\n"+c.keys))
		if err != nil {
			t.Fatal(err)
		}
		timeouts, record := TimeoutRecord{c.have.raised}.Next(cfg, table.Timeouts{TCP: c.have.tcp}, c.foreign)
		if got := (kernel{timeouts.TCP, record.Raised}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
