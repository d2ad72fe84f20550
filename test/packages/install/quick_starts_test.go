package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestQuickStarts runs the quick starts of the README as printed, with the real apt, systemd, ldirectord and Prometheus.
func TestQuickStarts(t *testing.T) {
	t.Run("replace ldirectord", replaceLdirectord)
	t.Run("new load balancer and Prometheus", func(t *testing.T) {
		director, client := setUpLoadBalancer(t)
		director.runQuickStart("metrics")
		scrapeWithPrometheus(t, client)
	})
}

func replaceLdirectord(t *testing.T) {
	m, client := bootWithoutLdirectord(t, "quick-ldirectord")
	m.dpkg("-i", debians("ldirectord"))
	m.write("/etc/ha.d/ldirectord.cf", unitFile)
	m.sh("root", "echo CONFIG_FILE=/etc/ha.d/ldirectord.cf >>/etc/default/ldirectord; systemctl reload ldirectord")
	lab.Within(t, patience, "Debian's ldirectord has filled the table", func() bool {
		return strings.Count(m.Run("ipvsadm", "-Sn"), " -w 1") == 2
	})

	m.copyPackages()
	install, status, _ := strings.Cut(namedBlock(t, "README.md", "ldirectord"), "\n")
	m.sh("root", "cd /run/packages\n"+install)
	// apt may return before the first health checks have ended.
	lab.Within(t, patience, "the status has both real servers as up", func() bool {
		out, err := m.as("root", status)
		return err == nil && strings.Contains(out, "up, 2 of 2")
	})
	awaitBothServers(t, client)
}

func setUpLoadBalancer(t *testing.T) (director *machine, client *lab.Host) {
	n := lab.New(t)
	client = n.Host("client", "192.168.0.1/24")
	for i, name := range []string{"web1", "web2"} {
		m := boot(t, n.Host("quick-"+name, fmt.Sprintf("192.168.0.%d/24", 101+i)))
		m.Web(":80", name)
		m.copyPackages()
		m.runQuickStart("real-server")
	}
	director = boot(t, n.Host("quick-director", "192.168.0.103/24"))
	director.copyPackages()
	director.runQuickStart("director")
	awaitBothServers(t, client)
	return director, client
}

func scrapeWithPrometheus(t *testing.T, h *lab.Host) {
	dir := t.TempDir()
	config := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(config, []byte(namedBlock(t, "README.md", "prometheus")), 0o644); err != nil {
		t.Fatal(err)
	}
	prometheus := h.Start("prometheus", "--config.file", config, "--storage.tsdb.path", dir, "--web.listen-address", "127.0.0.1:9090")
	lab.Within(t, patience, "Prometheus has both real servers as up", func() bool {
		if !prometheus.Running() {
			t.Fatalf("Prometheus has exited:\n%s", prometheus.Output())
		}
		answer, err := h.Get("http://127.0.0.1:9090/api/v1/query?query=sum(ipvsd_real_server_up)", patience)
		return err == nil && strings.Contains(answer, `,"2"]`)
	})
}

// awaitBothServers repeats the README's request until each real server has answered it.
func awaitBothServers(t *testing.T, client *lab.Host) {
	t.Helper()
	request := namedBlock(t, "README.md", "client")
	var answers string
	lab.Within(t, patience, "both real servers answer through the VIP", func() bool {
		if out, err := client.Try("sh", "-ec", request); err == nil {
			answers += out
		}
		return strings.Contains(answers, "web1") && strings.Contains(answers, "web2")
	})
}

// copyPackages puts the packages into /run/packages, and leaves apt without any other source.
func (m *machine) copyPackages() {
	m.t.Helper()
	m.sh("root", "rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/* /var/lib/apt/lists/*")
	m.run("install", "-D", "-t", "/run/packages", deb(newer), dropIn(newer))
}

// runQuickStart runs a block of the README beside the packages.
func (m *machine) runQuickStart(name string) {
	m.t.Helper()
	m.sh("root", "cd /run/packages\n"+namedBlock(m.t, "README.md", name))
}
