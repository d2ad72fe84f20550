package farm

import (
	"fmt"
	"strings"
)

// ClusterTable returns the beginning of the table [cluster]. More keys may follow it.
func ClusterTable(name, keyFile string, join ...string) string {
	text := fmt.Sprintf("[cluster]\nname = %q\nkey_file = %q\n", name, keyFile)
	if len(join) > 0 {
		text += `join = ["` + strings.Join(join, `", "`) + "\"]\n"
	}
	return text
}

// Witnessed is a line of [cluster]. It names the client, which stands for the gateway, as the witness.
const Witnessed = `witnesses = ["192.168.0.1"]`

// The first two real servers, for [WebFile].
const (
	Real1 = `address = "192.168.0.101"`
	Real2 = `address = "192.168.0.102"`
)

// WebFile is the tutorial's file with a check twice a second. More keys of the
// virtual service and its real servers come as text.
func WebFile(virtual string, reals ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `
[check]
type = "http"
request = "/ldirector.html"
receive = "Test Page"
interval = "500ms"
timeout = "500ms"

[[virtual]]
name = "web"
address = "192.168.0.105:80"
%s
`, virtual)
	for _, r := range reals {
		fmt.Fprintf(&b, "  [[virtual.real]]\n  %s\n", r)
	}
	return b.String()
}

// File returns the configuration file of director i, with more lines of [cluster]. The first director has the highest
// priority. The virtual service "web" has port 80 and two real servers; "echo" has port 7 and the first one.
func (c *Cluster) File(i int, more string) string {
	return c.Head(i, more) + WebFile(`scheduler = "rr"`, Real1, Real2) + `
[[virtual]]
name = "echo"
address = "192.168.0.105:7"
scheduler = "rr"
[virtual.check]
type = "connect"
[[virtual.real]]
` + Real1 + "\n"
}

// Head is like File, but has no health check and no virtual services.
func (c *Cluster) Head(i int, more string) string {
	var join []string
	for j := range c.Directors {
		join = append(join, fmt.Sprintf("192.168.0.%d:7946", 111+j))
	}
	d := c.Directors[i]
	keys := fmt.Sprintf("listen = %q\npriority = %d\ninterface = \"eth0\"\n%s\n", join[i], 100-10*i, more)
	return d.directorTable() + ClusterTable(d.Name, c.Key, join...) + keys
}
