//go:build recipes

package manual

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Commands for the client of docs/http3.md.
const (
	quicClient = "gtlsclient --no-quic-dump --exit-on-all-streams-close www.example.com 443 https://www.example.com/"

	byHTTP2 = "curl -sS -m 5 --http2 https://www.example.com/"
	byHTTP3 = "{ rm -f /run/index.html; " + quicClient + " -q --download=/run; cat /run/index.html; }"

	useIPv4 = "echo " + farm.VIP4 + " www.example.com >/etc/hosts; "
	useIPv6 = "echo " + farm.VIP6 + " www.example.com >/etc/hosts; "
)

// TestRecipeHTTP3 does what docs/http3.md says, with Debian's caddy and with pebble as the ACME server.
func TestRecipeHTTP3(t *testing.T) {
	machines := map[string]string{"web1": "web1", "web2": "web2", "web3": "web3", "lb1": "lb1", "lb2": "lb2"}
	r := newRecipe(t, "docs/http3.md", machines)
	ends := map[string]string{"web1": "101", "web2": "102", "web3": "106", "lb1": "103", "lb2": "104", "client": "10"}
	for name, end := range ends {
		r.hosts[name].AddAddr("eth0", "fd00::"+end+"/64")
	}
	r.sh("client", "mkdir -p /srv/caddy") // all hosts share it
	r.serveACME()

	r.runUntil("ipvsd disable")
	lab.Within(t, 10*time.Minute, "the servers have a certificate", func() bool {
		time.Sleep(5 * time.Second)
		return r.once(&block{text: "ipvsd status"}, r.hosts["lb1"]) == ""
	})
	r.sh("web1", "if grep -E 'letsencrypt|zerossl' /run/caddy.log; then exit 1; fi")
	r.sh("lb1", "if ipvsd config check 2>&1 | grep -E 'note|warning'; then exit 1; fi")
	r.sh("lb1", "if ipvsd doctor | grep 'replies to UDP requests'; then exit 1; fi")
	for _, family := range []string{useIPv4, useIPv6} {
		r.sh("client", family+"curl -sSL -m 5 http://www.example.com/ | grep -x 'web[12]'")
	}

	r.usersStay()
	r.streamOutlastsHealthPage()

	r.runUntil("ipvsd enable")
	r.awaitPage("back soon")
	r.runRest()
	r.awaitPage("^web[12]$")

	// The directors no longer know the issuer.
	for _, name := range []string{"lb1", "lb2"} {
		r.sh(name, "rm /etc/ssl/certs/pebble.pem; systemctl restart ipvsd")
	}
	r.await("lb1", `ipvsd status --json | jq -e '[.problems[] | select(.code == "real_down")] | length == 6'`)
	r.awaitPage("^web[12]$")

	r.sh("web1", "sed -i /default_bind/d /etc/caddy/Caddyfile; systemctl restart caddy")
	r.sh("lb1", "cp pebble.pem /etc/ssl/certs; systemctl restart ipvsd") // or its doctor would wait for ten minutes
	r.await("lb1", "(ipvsd status || echo fails) | tr -s ' \\n' ' ' | "+
		"grep 'https4 192.168.0.101.* replies to UDP requests.* fails $'")
}

// serveACME starts pebble on the client. The lab's systemctl points Caddy at it.
func (r *recipe) serveACME() {
	r.sh("client", `printf '%s www.example.com\n' `+farm.VIP4+" "+farm.VIP6+` >>/etc/hosts
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=acme \
			-addext subjectAltName=IP:192.168.0.10 -keyout acme.key -out /srv/acme.pem
		echo '{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000",
			"certificate": "/srv/acme.pem", "privateKey": "acme.key", "httpPort": 80, "tlsPort": 443}}' >pebble.json`)
	r.serve("client", "env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json")
	r.await("client", "curl -fsS --cacert /srv/acme.pem -o pebble.pem https://192.168.0.10:15000/roots/0")
	r.sh("client", "cat pebble.pem >>/etc/ssl/certs/ca-certificates.crt")
	r.sh("lb1", "install -m 644 pebble.pem /etc/ssl/certs")
	r.sh("lb2", "install -m 644 pebble.pem /etc/ssl/certs")
}

// awaitPage waits until the site's page matches a pattern with both protocols and both IP versions.
func (r *recipe) awaitPage(pattern string) {
	r.t.Helper()
	for _, get := range []string{useIPv4 + byHTTP2, useIPv4 + byHTTP3, useIPv6 + byHTTP2, useIPv6 + byHTTP3} {
		r.await("client", get+" | grep '"+pattern+"'")
	}
}

// usersStay lets a user change the protocol and the address within its /64, before and after a failover.
func (r *recipe) usersStay() {
	const byBoth = "{ " + byHTTP2 + "; " + byHTTP3 + "; }"
	const visit = useIPv4 + byBoth + " >>seen4; " + useIPv6 + `
		for n in 1 2 3; do
			ip -6 address flush dev eth0 scope global
			ip address add fd00::$((2000 + $(wc -l <seen6)))/64 dev eth0 nodad
			` + byBoth + ` >>seen6
		done`
	r.sh("client", "touch seen6; "+visit)
	r.await("lb1", "ipvsd failover --lossless")
	r.sh("client", visit)
	oneEach := []string{"4 web…", "12 web…"}
	r.run(&block{place: "the user's servers", text: "uniq -c seen4; uniq -c seen6", output: oneEach}, "client")
	r.await("lb2", "ipvsd failover")
}

// streamOutlastsHealthPage connects by HTTP/3, and sends the request when only the maintenance page gets new clients.
func (r *recipe) streamOutlastsHealthPage() {
	const served = ":status: 200"
	r.sh("client", useIPv4)
	client := r.serve("client", quicClient+" --delay-stream=20s")
	lab.Eventually(r.t, "the client has connected", func() bool {
		return strings.Contains(client.Output(), "handshake has been confirmed")
	})
	r.sh("web1", "rm /var/www/html/health")
	r.sh("web2", "rm /var/www/html/health")
	r.await("lb1", "test $(ipvsadm -Ln -f 118 | grep -c 'Route  *0 ') = 2")
	if strings.Contains(client.Output(), served) {
		r.t.Fatal("the client was served before the checks failed")
	}
	lab.Within(r.t, time.Minute, "the open connection is served", func() bool {
		return strings.Contains(client.Output(), served)
	})
	r.sh("web1", "touch /var/www/html/health")
	r.sh("web2", "touch /var/www/html/health")
	r.await("lb1", "ipvsd status")
}
