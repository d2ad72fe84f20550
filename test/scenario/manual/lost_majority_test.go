package manual

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestLostMajority follows the status's advice after two of three directors have died.
func TestLostMajority(t *testing.T) {
	w := newWalk(t, furtherDirectors...)
	await := func(host, command string) { w.run(&block{place: command, text: command, again: true}, host) }
	directors := []string{"lb1", "lb2", "lb3"}
	for _, name := range append(directors, "web1") {
		w.must(name, "apt install -y ./ipvsd_*.deb")
	}
	w.hosts["web1"].Web(":80", "web1")
	w.must("web1", "ipvsd realserver setup --vip 192.168.0.105")
	w.must("lb1", `ipvsd init --vip 192.168.0.105:80 --real web1=192.168.0.101 --join 192.168.0.103,192.168.0.104,192.168.0.108
		for n in 104 108; do scp /etc/ipvsd/ipvsd.toml /etc/ipvsd/cluster.key root@192.168.0.$n:/etc/ipvsd/; done`)
	for _, name := range directors {
		w.must(name, "chown ipvsd: /etc/ipvsd/ipvsd.toml; systemctl start ipvsd")
	}
	await("lb3", "ipvsd status")

	w.must("lb1", "systemctl poweroff -ff")
	w.must("lb2", "systemctl poweroff -ff")
	time.Sleep(30 * time.Second)
	scenario.Says(t, w.must("lb3", "COLUMNS=500 ipvsd status || true"), "make sure that the missing directors are switched off")
	w.must("lb3", `sed -i 's/^join = .*/join = ["192.168.0.108"]/' /etc/ipvsd/ipvsd.toml; ipvsd apply`)
	await("client", "curl -sf -m 1 http://192.168.0.105/")
	await("lb3", "ipvsd status")
}
