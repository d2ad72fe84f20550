package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// benchHTTPS compares the CPU time of HTTPS checks against nginx. Only ipvsd verifies the certificates.
func benchHTTPS(b *bench) {
	s := b.site()
	root := b.authority("root", p384, nil)
	p := thousand
	p.virtuals = 10
	p.check = "https"
	p.caFile = s.write("ca.pem", root.certPEM())
	s.nginx(p, p256, b.authority("intermediate", p384, root))
	m := meter{site: s, plan: p, checks: func() int { return len(s.handshakes()) }, spans: 1, span: 4 * p.interval}

	daemon := s.ipvsd(p)
	m.warmUp()
	ours := m.measure(daemon)
	m.requireVerification(daemon)
	s.end(daemon)
	ourHandshakes := s.handshakes()
	m.span = 2 * p.interval // keepalived collects no garbage, so its intervals are alike
	peer := m.run(s.keepalived(p))
	peerHandshakes := s.handshakes()[len(ourHandshakes):]

	b.report.row(row{
		what: "processor, 100 real servers with an HTTPS check every 10 s, ECDSA", ours: percentOfCore(ours.share),
		peer: "keepalived, unverified " + percentOfCore(peer.share), ratio: quotient(ours.share, peer.share),
		bar: "< 1 ×", pass: ours.share < peer.share,
	})
	b.report.note("ipvsd: %.1f checks a second, %s; it verifies chain, name and dates", ours.rate, b.negotiated(ourHandshakes))
	b.report.note("keepalived: %.1f checks a second, %s; it verifies none of these", peer.rate, b.negotiated(peerHandshakes))
}

// requireVerification replaces the trusted root, and fails unless the running ipvsd then rejects the servers.
func (m meter) requireVerification(daemon *lab.Proc) {
	other := m.b.authority("another root", p256, nil)
	m.b.stage.must(os.Rename(m.write("other.pem", other.certPEM()), m.plan.caFile))
	time.Sleep(time.Second) // for checks that have begun
	before := m.checks()
	time.Sleep(3 * time.Second)
	if n := m.checks() - before; n > 0 {
		m.b.stage.Fatalf("%d checks accepted a certificate of an unknown authority", n)
	}
	if !strings.Contains(daemon.Output(), "authority") {
		m.b.stage.Fatalf("ipvsd logged no unknown authority:\n%s", tail(daemon.Output()))
	}
}

// The protocols and the preference are those of Debian's nginx.conf, without the obsolete versions.
const nginxConf = `daemon off;
master_process off;
user root;
pid nginx.pid;
events {}
http {
	ssl_protocols TLSv1.2 TLSv1.3;
	ssl_prefer_server_ciphers on;
	ssl_certificate_key key.pem;
	map $ssl_session_reused $handshake { r resumed; default full; }
	log_format tls '$handshake handshake with $ssl_protocol $ssl_curve $ssl_cipher';
	access_log handshakes.log tls;
%s}
`

// nginx serves HTTPS for the real servers of a plan. Each has a certificate of its own, and sends the issuer's with it.
// They share one key.
func (s *site) nginx(p plan, generate keyGenerator, issuer *identity) {
	key, err := generate()
	s.b.stage.must(err)
	s.write("key.pem", s.b.keyPEM(key))
	var servers strings.Builder
	for i := range p.virtuals {
		for j := range p.reals {
			chain := s.write(fmt.Sprintf("chain-%d-%d.pem", i, j), s.b.leaf(key, issuer).certPEM()+issuer.certPEM())
			fmt.Fprintf(&servers, "server { listen %s ssl; ssl_certificate %s; return 200 'Test Page'; }\n", p.real(i, j), chain)
		}
	}
	conf := s.write("nginx.conf", fmt.Sprintf(nginxConf, &servers))
	nginx := s.node.Start("/usr/sbin/nginx", "-p", s.dir, "-c", conf, "-e", "stderr")
	lab.Within(s.b.stage, time.Minute, "nginx listens", func() bool {
		if !nginx.Running() {
			s.b.stage.Fatalf("nginx has ended:\n%s", nginx.Output())
		}
		_, err := os.Stat(filepath.Join(s.dir, "nginx.pid"))
		return err == nil
	})
}

// handshakes returns a line for each request that nginx has answered.
func (s *site) handshakes() []string {
	text, err := os.ReadFile(filepath.Join(s.dir, "handshakes.log"))
	s.b.stage.must(err)
	return slices.Collect(strings.Lines(string(text)))
}

// negotiated describes a program's handshakes. All must be like the first, which can't have resumed a session.
func (b *bench) negotiated(handshakes []string) string {
	for _, h := range handshakes {
		if h != handshakes[0] {
			b.stage.Fatalf("the handshakes differ: %q and %q", handshakes[0], h)
		}
	}
	return strings.TrimSpace(handshakes[0])
}
