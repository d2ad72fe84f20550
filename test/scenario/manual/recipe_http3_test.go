//go:build recipes

package manual

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRecipeHTTP3 does what docs/http3.md says, with Debian's caddy. Then the health checks fail, and one server is set up wrong.
func TestRecipeHTTP3(t *testing.T) {
	r := newRecipe(t, "docs/http3.md", map[string]string{"web1": "web1", "web2": "web2", "lb1": "lb1"})
	site := r.dir + "/site"
	r.sh("client", "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=www.example.com "+
		"-addext subjectAltName=DNS:www.example.com -keyout "+site+".key -out "+site+".pem")
	r.sh("web1", "cp "+site+".* /etc/caddy")
	r.sh("web2", "cp "+site+".* /etc/caddy")
	r.sh("lb1", "install -m 644 "+site+".pem /etc/ssl/certs")
	r.sh("client", "echo "+farm.VIP4+" www.example.com >>/etc/hosts")
	r.runRest()

	const get = "gtlsclient --no-quic-dump --exit-on-all-streams-close www.example.com 443 https://www.example.com/"
	const served = ":status: 200"
	r.sh("client", "for n in 1 2 3 4; do "+get+" >/run/log 2>&1; grep -a '"+served+"' /run/log || { tail -40 /run/log; exit 1; }; done")
	r.sh("lb1", "if ipvsd doctor | grep 'replies to UDP requests'; then exit 1; fi")

	// The client connects now, and sends its request when both servers are down for the director.
	const rule = " OUTPUT -p tcp --dport 443 -j REJECT"
	r.sh("lb1", "printf '[check]\\ninterval = \"1s\"\\ntimeout = \"1s\"\\n' >>/etc/ipvsd/ipvsd.toml; ipvsd apply")
	client := r.serve("client", get+" --delay-stream=20s")
	lab.Eventually(t, "the client has connected", func() bool { return strings.Contains(client.Output(), "handshake has been confirmed") })
	r.sh("lb1", "iptables-legacy -A"+rule)
	r.await("lb1", "test $(ipvsadm -Ln -u "+farm.VIP4+":443 | grep -c 'Route  *0 ') = 2")
	if strings.Contains(client.Output(), served) {
		t.Fatal("the client was served before the checks failed")
	}
	lab.Within(t, time.Minute, "the open connection is served", func() bool { return strings.Contains(client.Output(), served) })
	r.sh("lb1", "iptables-legacy -D"+rule)
	r.await("lb1", "ipvsd status")

	r.sh("web1", "sed -i /bind/d /etc/caddy/Caddyfile; systemctl restart caddy")
	r.sh("lb1", "systemctl restart ipvsd") // otherwise, its doctor would look again within ten minutes
	r.await("lb1", "(ipvsd status || echo fails) | tr -s ' \\n' ' ' | grep 'web-udp 192.168.0.101.* replies to UDP requests.* fails $'")
}
