package migration

import (
	"bufio"
	"crypto/ed25519"
	"crypto/md5"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// verdictCase is a section of an ldirectord.cf, and its real server.
type verdictCase struct {
	name   string
	lines  string // separated by "; "
	real   string // follows "gate" in the real line
	tcp    func(net.Conn)
	udp    func(request string) string
	script string // the checkcommand
	down   bool
}

func readHTTPRequest(c net.Conn) (head string) {
	for in := bufio.NewReader(c); ; {
		line, err := in.ReadString('\n')
		if head += line; err != nil || line == "\r\n" {
			return head
		}
	}
}

// httpBy answers by the first pattern that the request matches, else with 400. Its arguments are patterns and answers.
func httpBy(rules ...string) func(net.Conn) {
	return func(c net.Conn) {
		request, answer := readHTTPRequest(c), "HTTP/1.0 400 No\r\n\r\n"
		for i := len(rules) - 2; i >= 0; i -= 2 {
			if regexp.MustCompile(rules[i]).MatchString(request) {
				answer = rules[i+1]
			}
		}
		_, _ = io.WriteString(c, answer)
	}
}

// lineServer sends a greeting, and answers each line that begins with a key of answers. It pauses before each.
func lineServer(pause time.Duration, greeting, otherwise string, answers map[string]string) func(net.Conn) {
	return func(c net.Conn) {
		answer := greeting
		for in := bufio.NewScanner(c); ; {
			time.Sleep(pause)
			_, _ = io.WriteString(c, answer+"\r\n")
			if !in.Scan() {
				return
			}
			answer = otherwise
			for start, text := range answers {
				if strings.HasPrefix(in.Text(), start) {
					answer = text
				}
			}
		}
	}
}

// selfSignedCert returns a certificate, and its text.
func selfSignedCert(t *testing.T, name string) (tls.Certificate, string) {
	public, private, _ := ed25519.GenerateKey(nil)
	cert := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func httpVerdictCases(trusted, unknown tls.Certificate) []verdictCase {
	const (
		ok      = "HTTP/1.0 200 OK\r\n\r\n"
		chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
		http    = "service=http"
		inSync  = `service=http; receive="in sync"`
	)
	says := func(answer string) func(net.Conn) { return httpBy("", answer) }
	to := func(url string) string { return "HTTP/1.0 302 Found\r\nLocation: " + url + "\r\n\r\n" }
	secure := func(plain, withName tls.Certificate) func(net.Conn) {
		return func(c net.Conn) {
			conn := tls.Server(c, &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
				return map[bool]*tls.Certificate{true: &plain, false: &withName}[hello.ServerName == ""], nil
			}})
			says(ok)(conn)
			_ = conn.Close()
		}
	}
	return []verdictCase{
		{name: "nginx", lines: `service=http; checkport=80; receive="alive"`},
		{name: "nginx, 404", lines: `service=http; checkport=80; request="none"`, down: true},
		{name: "nginx redirects to its own name", lines: `service=http; checkport=80; request="status"; receive="alive"`},
		{name: "nginx, HEAD", lines: "service=http; checkport=80; httpmethod=HEAD"},
		{name: "own request with a slash", lines: "service=http; checkport=80", real: ` 1 "/none", "alive"`},
		{name: "own request", lines: "service=http; checkport=80", real: ` 1 "none", "alive"`, down: true},
		{name: "nothing listens", lines: http, down: true},
		{name: "no answer", lines: http, tcp: says(""), down: true},
		{name: "length too large", lines: inSync, tcp: says("HTTP/1.1 200 OK\r\nContent-Length: 44\r\n\r\nin sync\r\n")},
		{name: "length too small", lines: inSync, tcp: says("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nin sync\r\n"), down: true},
		{name: "only a status line", lines: http, tcp: says("HTTP/1.1 200 OK\r\n")},
		{name: "a status line without its end", lines: http, tcp: says("HTTP/1.1 200 OK")},
		{name: "only a bad status line", lines: http, tcp: says("HTTP/1.1 503 No\r\n"), down: true},
		{name: "only a body", lines: inSync, tcp: says("in sync")},
		{name: "only a wrong body", lines: inSync, tcp: says("behind\n"), down: true},
		{name: "empty first line", lines: inSync, tcp: says("\r\n" + ok + "in sync")},
		{name: "chunks with LF", lines: inSync, tcp: says(chunked + "3\nin \n4\nsync\n0\n\n")},
		{name: "no last chunk", lines: inSync, tcp: says(chunked + "7\r\nin sync\r\n")},
		{name: "text after 1 MiB", lines: inSync, tcp: says(ok + strings.Repeat("x", 1<<20+9) + "in sync")},
		{name: "stays open", lines: inSync, tcp: func(c net.Conn) { says(ok + "in sync")(c); time.Sleep(9 * time.Second) }},
		{name: "Host without a port", lines: http, tcp: httpBy(`Host: 192.168.0.101\r`, ok)},
		{name: "User-Agent", lines: http, tcp: httpBy(`User-Agent: libwww-perl/`, ok)},
		{name: "escapes", lines: `service=http; request="a[1]?b={c|d}^[e]"`, tcp: httpBy(`^GET /a%5B1%5D\?b=%7Bc%7Cd%7D%5E%5Be%5D `, ok)},
		{name: "redirect to another host", lines: http, tcp: says(to("http://web2.test/"))},
		{name: "redirect to a closed port", lines: http, tcp: says(to("http://web2.test:81/")), down: true},
		{name: "redirect loop", lines: http, tcp: says(to("/")), down: true},
		{name: "redirect to a virtualhost elsewhere", lines: http + "; virtualhost=web2.test", tcp: says(to("http://web2.test/"))},
		{name: "redirect drops virtualhost", lines: http + "; virtualhost=shop", tcp: httpBy(`(?s)^GET /b .*Host: 192.168.0.101:`, ok, "Host: shop", to("/b"))},
		{name: "proxy, redirect", lines: `service=http_proxy; request="http://a.test/"`, tcp: httpBy("^GET http://b.test/ ", ok, "", to("http://b.test/"))},
		{name: `\v and \h`, lines: `service=http; receive="a\vb\hc"`, tcp: says(ok + "a\nb c")},
		{name: "{,2}", lines: `service=http; receive="^a{,2}b$"`, tcp: says(ok + "ab\n")},
		{name: "a dot for each byte", lines: `service=http; receive="gr..n"`, tcp: says(ok + "grün")},
		{name: "a dot for a letter", lines: `service=http; receive="gr.n"`, tcp: says(ok + "grün"), down: true},
		{name: "no name in the handshake", lines: "service=https; virtualhost=shop.test", tcp: secure(trusted, unknown)},
		{name: "unknown authority", lines: "service=https", tcp: secure(unknown, trusted), down: true},
	}
}

func otherVerdictCases() []verdictCase {
	pong := func(c net.Conn) {
		_, _ = bufio.NewReader(c).ReadString('\n')
		_, _ = io.WriteString(c, "a\r\n+PONG\r\n")
	}
	sip := func(start, status string) func(string) string {
		return func(request string) string {
			return "SIP/2.0 " + map[bool]string{true: status, false: "404 Not Found"}[strings.HasPrefix(request, start)] + "\r\n\r\n"
		}
	}
	name := func(request string) string {
		var q dns.Msg
		_ = q.Unpack([]byte(request))
		a := new(dns.Msg).SetRcode(&q, dns.RcodeNameError)
		if q.Question[0].Name == "probe.farm.test." {
			record, _ := dns.NewRR("probe.farm.test. A 10.1.2.3")
			a.Rcode, a.Answer = dns.RcodeSuccess, []dns.RR{record}
		}
		packet, _ := a.Pack()
		return string(packet)
	}
	radius := func(request string) string { // it accepts a request with a NAS-IP-Address
		head := []byte{3, request[1], 0, 20}
		if strings.Contains(request, "\x04\x06\xc0\xa8\x00") {
			head[0] = 2
		}
		sum := md5.Sum([]byte(string(head) + request[4:20] + "hush"))
		return string(head) + string(sum[:])
	}
	const (
		ping     = `service=simpletcp; request="PING\n"; `
		external = "checktype=external"
		perl     = "checktype=external-perl"
	)
	hello := map[string]string{"EHLO localhost.localdomain": "250 ok", "QUIT": "221 bye"}
	return []verdictCase{
		{name: "simpletcp with CR", lines: ping + `receive="PONG\r"`, tcp: pong},
		{name: "simpletcp, $ before CR", lines: ping + `receive="PONG$"`, tcp: pong, down: true},
		{name: "simpletcp, two lines", lines: ping + `receive="a\s+.PONG"`, tcp: pong, down: true},
		{name: "smtp wants a name", lines: "service=smtp", tcp: lineServer(0, "220 mx", "550 no", hello)},
		{name: "smtp, only HELO", lines: "service=smtp", tcp: lineServer(0, "220 mx", "554 no", map[string]string{"HELO": "250 ok"})},
		{name: "smtp is busy", lines: "service=smtp", tcp: lineServer(0, "421 busy", "250 ok", nil), down: true},
		{name: "smtp, slow steps", lines: "service=smtp", tcp: lineServer(2*time.Second, "220 mx", "550 no", hello)},
		{name: "smtp, too slow", lines: "service=smtp", tcp: lineServer(5*time.Second, "220 mx", "550 no", hello), down: true},
		{name: "ftp refuses anonymous", lines: "service=ftp", tcp: lineServer(0, "220 ftp", "530 no", nil)},
		{name: "ftp without the file", lines: `service=ftp; request="a"; receive="b"`, tcp: lineServer(0, "220 ftp", "530 no", nil), down: true},
		{name: "pop refuses QUIT", lines: "service=pop", tcp: lineServer(0, "+OK pop", "-ERR no", nil)},
		{name: "pop refuses the login", lines: `service=pop; login="a"; passwd="b"`, tcp: lineServer(0, "+OK pop", "-ERR no", nil), down: true},
		{name: "nntp", lines: "service=nntp", tcp: lineServer(0, "201 news", "205 bye", nil)},
		{name: "nntp is busy", lines: "service=nntp", tcp: lineServer(0, "400 busy", "205 bye", nil), down: true},
		{name: "sip, default user", lines: "service=sip; protocol=udp", udp: sip("OPTIONS sip:ldirectord@", "200 OK")},
		{name: "sip, 401", lines: "service=sip; protocol=udp", udp: sip("", "401 Unauthorized"), down: true},
		{name: "dns, short name", lines: `service=dns; protocol=udp; request="probe"; receive="10.1.2.3"`, udp: name},
		{name: "dns, unknown name", lines: `service=dns; protocol=udp; request="none"; receive="10"`, udp: name, down: true},
		{name: "radius", lines: `service=radius; protocol=udp; login="a"; passwd="b"; secret="hush"`, udp: radius},
		{name: "connect", lines: "checktype=connect; checkport=80"},
		{name: "ping", lines: "checktype=ping"},
		{name: "arguments", lines: external, script: `[ "$1 $3 $2 $PWD" = "192.168.0.105 192.168.0.101 $4 /" ] && ! read line`},
		{name: "exit 1", lines: external, script: "exit 1", down: true},
		{name: "exit 0 after the timeout", lines: external, script: `trap 'echo >/run/trapped; exit 0' TERM; sleep 9 & wait`, down: true},
		{name: "background process", lines: external, script: "(sleep 1; echo a; echo >/run/survived) &"},
		{name: "alone 1", lines: external, script: "mkdir /run/alone && sleep 1 && rmdir /run/alone"},
		{name: "alone 2", lines: external, script: "mkdir /run/alone && sleep 1 && rmdir /run/alone"},
		{name: "no program", lines: external + "; checkcommand=/none", down: true},
		{name: "perl, @_", lines: perl, script: `my (undef, undef, $real) = @_; exit($real eq "192.168.0.101" ? 0 : 1);`},
		{name: "perl, LWP", lines: perl, script: `exit(LWP::UserAgent->new->get("http://$ARGV[2]/")->is_success ? 0 : 1);`},
		{name: "perl, return", lines: perl, script: `&ld_debug(9, "a"); return 1; exit 1;`},
		{name: "perl, die", lines: perl, script: `die "no";`, down: true},
		{name: "perl, exit 256", lines: perl, script: `exit system("false");`, down: true},
	}
}

// serve starts the real server of a case.
func (c verdictCase) serve(t *testing.T, h *lab.Host, addr string) {
	if c.tcp != nil {
		l, err := h.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go func() { c.tcp(conn); _ = conn.Close() }()
			}
		}()
	}
	if c.udp != nil {
		conn, err := h.ListenPacket("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		go func() {
			b := make([]byte, 2000)
			for n, from, err := conn.ReadFrom(b); err == nil; n, from, err = conn.ReadFrom(b) {
				_, _ = conn.WriteTo([]byte(c.udp(string(b[:n]))), from)
			}
		}()
	}
}

// TestLdirectordVerdicts runs Debian's ldirectord and ours with the same file, against real and sloppy servers.
func TestLdirectordVerdicts(t *testing.T) {
	f := newLdFarm(t)
	f.web[0].Close()
	f.Nodes[0].Private("/var/lib/nginx", "/srv")
	f.Nodes[0].Run("sh", "-c", "mkdir /srv/status; echo alive | tee /srv/index.html >/srv/status/index.html")
	f.Nodes[0].Start("nginx", "-e", "stderr", "-c", f.Save("nginx.conf", "daemon off; master_process off; pid /srv/pid; events {} "+
		"http { access_log off; server { listen 80; server_name web1.test; server_name_in_redirect on; root /srv; } }"))
	lab.Eventually(t, "nginx answers", func() bool { _, err := f.Client.Get("http://192.168.0.101/", time.Second); return err == nil })

	trusted, authority := selfSignedCert(t, "trusted")
	unknown, _ := selfSignedCert(t, "unknown")
	cases := append(httpVerdictCases(trusted, unknown), otherVerdictCases()...)
	const firstPort = 9000
	file, rules := "checktimeout=3\ncheckinterval=3600\n", ""
	for i, c := range cases {
		port := firstPort + i
		c.serve(t, f.Nodes[0], fmt.Sprint("192.168.0.101:", port))
		file += fmt.Sprintf("virtual=%s:%d\n\treal=192.168.0.101:%[2]d gate%s\n\t%s\n", farm.VIP4, port, c.real, strings.ReplaceAll(c.lines, "; ", "\n\t"))
		service := fmt.Sprintf("%s %s:%d", map[bool]string{false: "-t", true: "-u"}[c.udp != nil], farm.VIP4, port)
		rules += fmt.Sprintf("-A %s\n-a %[1]s -r 192.168.0.101 -g -w 1\n", service)
		if c.script != "" {
			file += "\tcheckcommand=" + f.Save(fmt.Sprint(port), "#!/bin/sh\n"+c.script+"\n") + "\n"
		}
	}
	file += "virtual=1\n\treal=192.168.0.101 gate\n\tchecktype=external\n\tcheckcommand=" + f.Save("last", "echo >/run/last\n") + "\n"

	original := &ldFarm{Farm: f.WithDirector(f.Net.Host("original", "192.168.0.104/24"))}
	original.Host.Private("/run", "/etc/ha.d", "/var/log")
	original.Host.Run("sh", "-c", "ipvsadm -R <"+f.Save("rules", rules)) // saves it most calls of ipvsadm, which are slow here
	daemons := map[string]*ldFarm{originalLdirectord: original, f.ours: f}
	for program, d := range daemons {
		d.Host.Own("/etc")
		d.Host.Run("rm", "-f", "/etc/hosts", "/etc/resolv.conf")
		d.put("/etc/hosts", "192.168.0.101 web1.test\n192.168.0.102 web2.test\n")
		d.put("/etc/resolv.conf", "nameserver 127.0.0.1\nsearch other.test farm.test\n")
		d.put(defaultCF, "supervised=yes\n"+file)
		daemon := d.Host.Start("env", "-C", "/", "PERL_LWP_SSL_CA_FILE="+f.Save("ca.pem", authority), program, "start")
		for start := time.Now(); d.read("/run/last") == ""; time.Sleep(time.Second) {
			if !daemon.Running() || time.Since(start) > 5*time.Minute {
				t.Fatalf("%s has not checked all:\n%s", program, daemon.Output())
			}
		}
		time.Sleep(20 * time.Second) // ours has no order
		table := d.Table()
		for i, c := range cases {
			server := fmt.Sprint("192.168.0.101:", firstPort+i)
			if up := strings.Contains(table, "-r "+server); up == c.down {
				why := regexp.MustCompile(".*ipvsd: .*" + server + ".*").FindString(daemon.Output())
				t.Errorf("%s: %s: up is %t. %s", program, c.name, up, why)
			}
		}
		if d.read("/run/trapped") == "" || d.read("/run/survived") == "" {
			t.Errorf("%s has killed a script without SIGTERM, or its background process", program)
		}
	}
}

// TestLdirectordUnusableSection: after a boot, the rest of the file serves, and the status says what is wrong.
func TestLdirectordUnusableSection(t *testing.T) {
	f := newLdFarm(t)
	script := f.Save("check", "#!/bin/sh\n")
	f.Host.Run("chmod", "-x", script)
	f.put(defaultCF, cfHead+cfWeb+strings.Replace(cfOther, "connect", "external\n\tcheckcommand="+script, 1)+"virtual=192.168.0.107:0\n\tchecktype=on\n")
	f.put("/run/ldirectord.ldirectord.pid", "stale\n")
	f.want(0, "ldirectord start", "at line 12: checkcommand: ", "at line 13: ")
	f.AwaitTable(cfWeb1, cfWeb2, "!"+cfThird)
	f.want(2, "ipvsd status", "not in effect", defaultCF+":12: ")
	f.want(1, "ipvsd config check -c "+defaultCF, defaultCF+":12: ")
	f.want(2, "ldirectord restart", "at line 12: ")

	f.Host.Run("chmod", "+x", script)
	f.AwaitTable(cfThird)
}

// TestLdirectordLeavesTable: the weights of sh are those of the file, and changes with ipvsadm last until a reload.
func TestLdirectordLeavesTable(t *testing.T) {
	f := newLdFarm(t)
	heavy := strings.NewReplacer("gate\n", "gate 100\n", "gate 2\n", "gate 100\n", "wrr", "sh").Replace(cfWeb)
	f.put(defaultCF, cfHead+heavy+cfOther)
	f.want(0, "ldirectord start")
	f.AwaitTable(cfWeb1+"00", cfThird)
	configured := f.Table()
	f.Host.Run("sh", "-c", "ipvsadm -E -t $0 -s lc; ipvsadm -e -t $0 -r 192.168.0.101 -w 3", farm.VIP4+":80")
	f.Host.Run("sh", "-c", "ipvsadm -d -t $0 -r 192.168.0.102; ipvsadm -a -t $0 -r 192.168.0.109; ipvsadm -D -t 192.168.0.106:80", farm.VIP4+":80")
	changed := f.Table()
	time.Sleep(time.Minute)
	if got := f.Table(); got != changed {
		t.Errorf("the table is\n%s\nand was\n%s", got, changed)
	}
	f.want(2, "ipvsd status", "ipvsadm, changed it", "ipvsadm, removed it")
	f.want(0, "ldirectord reload")
	f.AwaitTable(append(strings.Split(strings.TrimSpace(configured), "\n"), "!-a -t 192.168.0.105:80 -r 192.168.0.109:80 -g -w 1")...)
}

// TestLdirectordSendmail: without smtp= and without a mail server, the mail program gets the message.
func TestLdirectordSendmail(t *testing.T) {
	f := newLdFarm(t)
	f.Host.Own("/usr/sbin")
	f.do(func() error { return os.RemoveAll("/usr/sbin/sendmail") })
	f.put("/usr/sbin/sendmail", "#!/bin/sh\n{ echo \"$*\"; cat; } >>/run/mail\n")
	f.put(defaultCF, "emailalert=\"ann@farm.test\"\nemailalertstatus=running\n"+cfHead+cfWeb)
	f.want(0, "ldirectord start")
	f.AwaitTable(cfWeb1, cfWeb2)
	f.web[0].Close()
	f.awaitText("/run/mail", `(?s)^-i -- ann@farm.test$.*^Subject: Deleted real server: 192.168.0.101:80`)
}
