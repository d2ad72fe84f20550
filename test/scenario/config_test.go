package scenario

import (
	"fmt"
	"path/filepath"
	"strings"
)

const witnessed = `witnesses = ["192.168.0.1"]`

const (
	rs1 = `address = "192.168.0.101"`
	rs2 = `address = "192.168.0.102"`
)

// quick is the tutorial's file with a check twice a second. More keys of the
// virtual service and its real servers come as text.
func quick(virtual string, reals ...string) string {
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

// file is the file of director i. The witness is the client's host, which
// stands for the gateway.
func (c *cluster) file(i int, more string) string {
	var join []string
	for j := range c.lbs {
		join = append(join, fmt.Sprintf("%q", fmt.Sprintf("192.168.0.%d:7946", 111+j)))
	}
	return fmt.Sprintf(`
[director]
state_dir = %q

[cluster]
name = %q
listen = "192.168.0.%d:7946"
join = [%s]
key_file = %q
priority = %d
interface = "eth0"
%s
`, filepath.Join(c.lbs[i].dir, "state"), c.lbs[i].name, 111+i, strings.Join(join, ", "), c.key, 100-10*i, more) +
		quick(`scheduler = "rr"`, rs1, rs2) + `
[[virtual]]
name = "echo"
address = "192.168.0.105:7"
scheduler = "rr"
[virtual.check]
type = "connect"
[[virtual.real]]
` + rs1 + "\n"
}

// head is the file of director i without virtual services.
func (c *cluster) head(i int) string {
	head, _, _ := strings.Cut(c.file(i, witnessed), "[check]")
	return head
}
