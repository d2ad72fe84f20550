package notify

import (
	"bufio"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/smtp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
)

// standIn is a mail server for one test. The replies are by the first word of a
// command; "" is the greeting, "." the end of the message.
type standIn struct {
	listener net.Listener
	offers   []string
	replies  map[string]string
	hang     string // after this command it says nothing more
	onHang   func()
	cert     *tls.Certificate

	mu   sync.Mutex
	said []string // what came, messages as "data"
	data string
}

func (s *standIn) start(t *testing.T) string {
	t.Helper()
	var err error
	if s.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() { s.listener.Close(); all.Wait() })
	all.Go(func() {
		for {
			conn, err := s.listener.Accept()
			if err != nil {
				return
			}
			all.Go(func() { defer conn.Close(); s.talk(conn) })
		}
	})
	return s.listener.Addr().String()
}

func (s *standIn) note(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.said = append(s.said, line)
}

func (s *standIn) heard() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.said, ", ")
}

func (s *standIn) talk(conn net.Conn) {
	in := bufio.NewReader(conn)
	answer := func(command, usual string) bool {
		if s.hang == command && command != "" || s.hang == "greeting" && command == "" {
			s.onHang()
			_, _ = in.ReadByte() // until the other side gives up
			return false
		}
		reply := usual
		if own, ok := s.replies[command]; ok {
			reply = own
		}
		_, err := fmt.Fprintf(conn, "%s\r\n", reply)
		return err == nil && !strings.HasPrefix(reply, "421")
	}
	if !answer("", "220 stand-in") {
		return
	}
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		line = strings.TrimSpace(line)
		word, rest, _ := strings.Cut(line, " ")
		s.note(line)
		switch word {
		case "EHLO":
			reply := "250-stand-in"
			for _, o := range s.offers {
				if o != "STARTTLS" || !isTLS(conn) {
					reply += "\r\n250-" + o
				}
			}
			if !answer(word, reply+"\r\n250 HELP") {
				return
			}
		case "STARTTLS":
			if !answer(word, "220 go on") {
				return
			}
			conn = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*s.cert}})
			in = bufio.NewReader(conn)
			s.note("tls")
		case "AUTH":
			if rest == "LOGIN" {
				for _, q := range []string{"Username:", "Password:"} {
					fmt.Fprintf(conn, "334 %s\r\n", base64.StdEncoding.EncodeToString([]byte(q)))
					line, err := in.ReadString('\n')
					if err != nil {
						return
					}
					s.note(strings.TrimSpace(line))
				}
			}
			if !answer(word, "235 welcome") {
				return
			}
		case "RCPT":
			if !answer(strings.TrimSuffix(strings.TrimPrefix(line, "RCPT TO:<"), ">"), "250 ok") {
				return
			}
		case "DATA":
			if !answer(word, "354 go on") {
				return
			}
			if _, refused := s.replies[word]; refused {
				continue
			}
			var b strings.Builder
			for {
				line, err := in.ReadString('\n')
				if err != nil {
					return
				}
				if line == ".\r\n" {
					break
				}
				b.WriteString(line)
			}
			s.mu.Lock()
			s.data = b.String()
			s.mu.Unlock()
			if !answer(".", "250 queued") {
				return
			}
		case "QUIT":
			answer(word, "221 bye")
			return
		default:
			if !answer(word, "250 ok") {
				return
			}
		}
	}
}

func isTLS(c net.Conn) bool { _, ok := c.(*tls.Conn); return ok }

// certificate makes one for 127.0.0.1, and the pool that trusts it.
func certificate(t *testing.T) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func TestDeliver(t *testing.T) {
	cert := certificate(t)
	own := message{from: "lb@example.org", to: []string{"a@example.org", "b@example.org"}, data: []byte("Subject: x\r\n\r\n.dot\r\n")}
	const envelope = "MAIL FROM:<lb@example.org>, RCPT TO:<a@example.org>, RCPT TO:<b@example.org>, DATA, QUIT"
	secret := func() (string, error) { return "pass word", nil }
	plain := base64.StdEncoding.EncodeToString([]byte("\x00ipvsd\x00pass word"))
	for _, tt := range []struct {
		name     string
		server   *standIn
		settings MailSettings
		trusted  bool
		want     string // what the server heard, without the EHLO
		err      string
		refused  bool
	}{
		{name: "plain", want: envelope},
		{name: "starttls where offered, any certificate", server: &standIn{offers: []string{"STARTTLS"}}, want: "STARTTLS, tls, " + envelope},
		{name: "starttls never", server: &standIn{offers: []string{"STARTTLS"}}, settings: MailSettings{Email: config.Email{StartTLS: config.NeverTLS}}, want: envelope},
		{name: "starttls always", server: &standIn{offers: []string{"STARTTLS"}}, settings: MailSettings{Email: config.Email{StartTLS: config.AlwaysTLS}}, trusted: true, want: "STARTTLS, tls, " + envelope},
		{name: "starttls always, unknown certificate", server: &standIn{offers: []string{"STARTTLS"}}, settings: MailSettings{Email: config.Email{StartTLS: config.AlwaysTLS}}, want: "STARTTLS, tls", err: "STARTTLS: tls: failed to verify certificate"},
		{name: "starttls always, not offered", settings: MailSettings{Email: config.Email{StartTLS: config.AlwaysTLS}}, err: "offers no STARTTLS", refused: true},
		{name: "login", server: &standIn{offers: []string{"STARTTLS", "AUTH PLAIN LOGIN"}}, settings: MailSettings{Email: config.Email{Login: "ipvsd"}, Password: secret}, trusted: true, want: "STARTTLS, tls, AUTH PLAIN " + plain + ", " + envelope},
		{name: "login takes a certificate", server: &standIn{offers: []string{"STARTTLS", "AUTH PLAIN"}}, settings: MailSettings{Email: config.Email{Login: "ipvsd"}, Password: secret}, want: "STARTTLS, tls", err: "certificate"},
		{name: "login by LOGIN", server: &standIn{offers: []string{"AUTH LOGIN"}}, settings: MailSettings{Email: config.Email{Login: "ipvsd"}, Password: secret}, want: "AUTH LOGIN, aXB2c2Q=, cGFzcyB3b3Jk, " + envelope},
		{name: "login nowhere", server: &standIn{offers: []string{"AUTH GSSAPI"}}, settings: MailSettings{Email: config.Email{Login: "ipvsd"}, Password: secret}, want: "QUIT", err: "no login by PLAIN or LOGIN, but GSSAPI"},
		{name: "login refused", server: &standIn{offers: []string{"AUTH PLAIN"}, replies: map[string]string{"AUTH": "535 no"}}, settings: MailSettings{Email: config.Email{Login: "ipvsd"}, Password: secret}, want: "AUTH PLAIN " + plain + ", *, QUIT", err: "AUTH: 535 no", refused: true},
		{name: "no password", settings: MailSettings{Email: config.Email{Login: "ipvsd"}, Password: func() (string, error) { return "", errors.New("no such file") }}, err: "password_file: no such file"},
		{name: "busy", server: &standIn{replies: map[string]string{"": "421 later"}}, err: "greeting: 421 later"},
		{name: "sender refused", server: &standIn{replies: map[string]string{"MAIL": "553 who are you"}}, want: "MAIL FROM:<lb@example.org>", err: "MAIL FROM lb@example.org: 553 who are you", refused: true},
		{name: "one address refused", server: &standIn{replies: map[string]string{"b@example.org": "550 no such user"}}, want: strings.TrimSuffix(envelope, ", QUIT"), err: "sent, but not to all: RCPT TO b@example.org: 550 no such user", refused: true},
		{name: "one address refused for now", server: &standIn{replies: map[string]string{"b@example.org": "450 later"}}, want: strings.TrimSuffix(envelope, ", QUIT"), err: "sent, but not to all: RCPT TO b@example.org: 450 later"},
		{name: "all refused", server: &standIn{replies: map[string]string{"a@example.org": "550 no", "b@example.org": "550 no"}}, want: "MAIL FROM:<lb@example.org>, RCPT TO:<a@example.org>, RCPT TO:<b@example.org>", err: "RCPT TO b@example.org: 550 no", refused: true},
		{name: "all refused, one for now", server: &standIn{replies: map[string]string{"a@example.org": "450 greylisted", "b@example.org": "550 no"}}, want: "MAIL FROM:<lb@example.org>, RCPT TO:<a@example.org>, RCPT TO:<b@example.org>", err: "450 greylisted"},
		{name: "message refused", server: &standIn{replies: map[string]string{".": "554 spam"}}, want: strings.TrimSuffix(envelope, ", QUIT"), err: "the message: 554 spam", refused: true},
		{name: "full", server: &standIn{replies: map[string]string{".": "452 full"}}, want: strings.TrimSuffix(envelope, ", QUIT"), err: "452 full"},
		{name: "hangs at once", server: &standIn{hang: "greeting"}, err: "i/o timeout"},
		{name: "hangs in the middle", server: &standIn{hang: "MAIL"}, want: "MAIL FROM:<lb@example.org>", err: "i/o timeout"},
		{name: "hangs at the end", server: &standIn{hang: "."}, want: strings.TrimSuffix(envelope, ", QUIT"), err: "i/o timeout"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.trusted {
				trust(t, cert.Certificate[0])
			}
			s := tt.server
			if s == nil {
				s = new(standIn)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			s.cert, s.onHang = cert, cancel
			if s.hang == "greeting" { // the server can't see when the client's dial has returned
				s.onHang = func() { time.AfterFunc(500*time.Millisecond, cancel) }
			}
			tt.settings.SMTP = s.start(t)
			tt.settings.StartTLS = cmp.Or(tt.settings.StartTLS, config.AutoTLS)
			err := deliver(ctx, tt.settings, own)
			if tt.err == "" && err != nil || tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err)) {
				t.Errorf("error %v, want %q", err, tt.err)
			}
			if got := errors.As(err, new(permanentError)); got != tt.refused {
				t.Errorf("refused for good: %v, want %v", got, tt.refused)
			}
			var heard []string
			for part := range strings.SplitSeq(s.heard(), ", ") {
				if !strings.HasPrefix(part, "EHLO ") && part != "" {
					heard = append(heard, strings.TrimSuffix(part, " BODY=8BITMIME"))
				}
			}
			if got := strings.Join(heard, ", "); got != tt.want {
				t.Errorf("it heard %q, want %q", got, tt.want)
			}
			if s.data != "" && s.data != "Subject: x\r\n\r\n..dot\r\n" {
				t.Errorf("data %q", s.data)
			}
		})
	}
}

// TestDeliverBounded: what a server sends without an end, such as a line, must
// not fill the memory.
func TestDeliverBounded(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	sent := make(chan int)
	go func() {
		n := 0
		defer func() { sent <- n }()
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		for line := []byte("220 " + strings.Repeat("a", 64<<10)); err == nil && n < 1<<30; n += len(line) {
			_, err = conn.Write(line)
		}
	}()
	err = deliver(t.Context(), MailSettings{Email: config.Email{SMTP: listener.Addr().String()}}, message{from: "a@example.org", to: []string{"b@example.org"}})
	if err == nil || !strings.Contains(err.Error(), "the server sent more than 256 KiB") {
		t.Errorf("error %v", err)
	}
	if n := <-sent; n >= 1<<30 {
		t.Errorf("%d MiB were read", n>>20)
	}
}

// A stop ends a dialogue at once.
func TestDeliverEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := &standIn{hang: "DATA", onHang: cancel}
	began := time.Now()
	if err := deliver(ctx, MailSettings{Email: config.Email{SMTP: s.start(t)}}, message{from: "a@example.org", to: []string{"b@example.org"}}); err == nil {
		t.Error("sent")
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("took %s", took)
	}
}

// A password goes nowhere in the clear, unless the server is this machine.
func TestNoPasswordInTheClear(t *testing.T) {
	s := &standIn{offers: []string{"AUTH PLAIN"}}
	address := s.start(t)
	_, port, _ := net.SplitHostPort(address)
	c := MailSettings{Email: config.Email{SMTP: "elsewhere.example.org:" + port, Login: "ipvsd"}, Password: func() (string, error) { return "pass word", nil }}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client := mustClient(t, conn)
	err = c.open(client, "elsewhere.example.org", port)
	if !errors.As(err, new(permanentError)) || strings.Contains(s.heard(), "AUTH") {
		t.Errorf("%v; it heard %s", err, s.heard())
	}
}

func mustClient(t *testing.T, conn net.Conn) *smtp.Client {
	t.Helper()
	c, err := smtp.NewClient(conn, "elsewhere.example.org")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestFullName(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // no lookup
	for _, tt := range [][3]string{
		{"lb1.example.org", "192.0.2.1", "lb1.example.org"},
		{"no-such-director", "::ffff:192.0.2.1", "[192.0.2.1]"},
		{"no-such-director", "fe80::1%eth0", "[IPv6:fe80::1]"},
	} {
		if got := fullName(ctx, tt[0], netip.MustParseAddr(tt[1])); got != tt[2] {
			t.Errorf("%s at %s: %s, want %s", tt[0], tt[1], got, tt[2])
		}
	}
}
