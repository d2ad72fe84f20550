package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/smtp"
	"net/textproto"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/checker/command"
	"github.com/ipvsd/ipvsd/director/config"
)

// maxReplies is the maximum number of bytes that are read from a mail server in
// one try. net/smtp itself has no limit for the length of a line.
const maxReplies = 256 << 10

// boundedConn is a connection that returns an error after left bytes were read.
type boundedConn struct {
	net.Conn
	left int
}

func (c *boundedConn) Read(p []byte) (int, error) {
	if c.left <= 0 {
		return 0, errors.New("the server sent more than 256 KiB")
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

// permanentError is an error that a retry can't fix.
type permanentError struct{ error }

// startTLSError means that the server has offered STARTTLS, and that the command or the handshake has failed.
type startTLSError struct{ error }

func (e startTLSError) Unwrap() error { return e.error }

// refusedForNow means that the message was sent, but not yet to the addresses in to.
type refusedForNow struct {
	error
	to []string
}

// deliver sends one message. ctx limits the whole session and must have a
// deadline.
func deliver(ctx context.Context, s MailSettings, m message) error {
	if len(m.to) == 0 {
		return permanentError{errors.New("no address to send it to")}
	}
	host, port, err := net.SplitHostPort(s.SMTP)
	if err != nil {
		return permanentError{err}
	}
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", s.SMTP)
	if err != nil && s.Sendmail {
		return m.sendByProgram(ctx, err)
	} else if err != nil {
		return fmt.Errorf("connect: %v", err)
	}
	defer tcp.Close()
	defer context.AfterFunc(ctx, func() { _ = tcp.SetDeadline(time.Unix(1, 0)) })()
	conn := net.Conn(&boundedConn{Conn: tcp, left: maxReplies})
	if port == config.SMTPSPort {
		secure, err := s.tls(host)
		if err != nil {
			return err
		}
		conn = tls.Client(conn, secure)
	}
	c, err := smtp.NewClient(conn, host)
	if err != nil {
		return stepError("greeting", err)
	}
	name := fullName(ctx, hostname(), tcp.LocalAddr().(*net.TCPAddr).AddrPort().Addr())
	if err := c.Hello(name); err != nil {
		return stepError("EHLO", err)
	}
	if err := s.open(c, host, port); err != nil {
		return err
	}
	if m.from == "ipvsd@"+hostname() {
		m.from = "ipvsd@" + name
	}
	if err := m.send(c); err != nil {
		return err
	}
	_ = c.Quit() // the server has already accepted the message
	return nil
}

// sendByProgram gives the message to this machine's mail program. noServer is why SMTP has failed.
func (m message) sendByProgram(ctx context.Context, noServer error) error {
	const sendmail = "/usr/sbin/sendmail"
	end, err := command.Run(ctx, command.Command{
		Argv:   append([]string{sendmail, "-i", "--"}, m.to...),
		Input:  strings.ReplaceAll(string(m.data), "\r\n", "\n"),
		Gentle: true, // it may deliver in the background
	})
	if err != nil {
		return fmt.Errorf("connect: %v; %v", noServer, err)
	}
	if !end.State.Success() {
		return fmt.Errorf("%s: %s: %s", sendmail, end.State, strings.TrimSpace(end.Output))
	}
	return nil
}

// fullName returns the name with which this machine introduces itself. RFC 5321, 2.3.5 allows only a fully qualified
// name or an address literal, and relays refuse others.
func fullName(ctx context.Context, name string, local netip.Addr) string {
	if !strings.Contains(name, ".") {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		canonical, _ := net.DefaultResolver.LookupCNAME(ctx, name) // as hostname -f does
		name = strings.TrimSuffix(canonical, ".")
	}
	switch local = local.Unmap().WithZone(""); {
	case strings.Contains(name, "."):
		return name
	case local.Is6():
		return "[IPv6:" + local.String() + "]"
	}
	return "[" + local.String() + "]"
}

// tls returns the TLS configuration. In mode AutoTLS without a login, the
// certificate isn't verified: unverified encryption is better than none, and an
// attacker who can forge the certificate could also suppress the STARTTLS
// offer. With a login, the certificate is always verified.
func (s MailSettings) tls(host string) (*tls.Config, error) {
	if s.StartTLS == config.AutoTLS && s.Login == "" {
		return &tls.Config{ServerName: host, InsecureSkipVerify: true}, nil
	}
	roots, err := checker.SystemAuthorities()
	return &tls.Config{ServerName: host, RootCAs: roots}, err
}

// open performs the session from EHLO to the message: STARTTLS and authentication.
func (s MailSettings) open(c *smtp.Client, host, port string) error {
	if s.StartTLS != config.NeverTLS && port != config.SMTPSPort {
		switch ok, _ := c.Extension("STARTTLS"); {
		case ok:
			secure, err := s.tls(host)
			if err != nil {
				return err
			}
			if err := c.StartTLS(secure); err != nil {
				return startTLSError{stepError("STARTTLS", err)}
			}
		case s.StartTLS == config.AlwaysTLS:
			return permanentError{errors.New(`the server offers no STARTTLS, and [email] says starttls = "always"`)}
		}
	}
	if s.Login == "" {
		return nil
	}
	_, safe := c.TLSConnectionState()
	if !safe && !config.IsLoopback(host) {
		return permanentError{errors.New("the server offers no STARTTLS, and without it the password would be sent unencrypted")}
	}
	password, err := s.Password()
	if err != nil {
		return fmt.Errorf("password_file: %v", err) // the file may appear
	}
	return stepError("AUTH", c.Auth(&login{name: s.Login, password: password}))
}

// send sends the message to all recipients that the server accepts.
func (m message) send(c *smtp.Client) error {
	if err := c.Mail(m.from); err != nil {
		return stepError("MAIL FROM "+m.from, err)
	}
	var replies, later []string // of the refused recipients, and which of them to try again
	for _, to := range m.to {
		if err := stepError("RCPT TO "+to, c.Rcpt(to)); err != nil {
			replies = append(replies, err.Error())
			if !errors.As(err, new(permanentError)) {
				later = append(later, to)
			}
		}
	}
	refused := errors.New(strings.Join(replies, "; "))
	if len(replies) < len(m.to) {
		w, err := c.Data()
		if err != nil {
			return stepError("DATA", err)
		}
		if _, err := w.Write(m.data); err != nil {
			return fmt.Errorf("send: %v", err)
		}
		if err := w.Close(); err != nil {
			return stepError("the message", err)
		}
		refused = fmt.Errorf("sent, but not to all: %v", refused)
	}
	switch {
	case len(replies) == 0:
		return nil
	case len(later) == 0:
		return permanentError{refused}
	case len(replies) == len(m.to):
		return refused
	}
	return refusedForNow{refused, later}
}

// stepError adds the name of the failed step to an error. A 5xx reply is
// permanent.
func stepError(step string, err error) error {
	if err == nil {
		return nil
	}
	var reply *textproto.Error
	if !errors.As(err, &reply) {
		return fmt.Errorf("%s: %v", step, err)
	}
	err = fmt.Errorf("%s: %d %s", step, reply.Code, strings.ReplaceAll(reply.Msg, "\n", "; "))
	if reply.Code >= 500 && reply.Code < 600 {
		return permanentError{err}
	}
	return err
}

// login authenticates with PLAIN, or with LOGIN if the server doesn't offer
// PLAIN. The caller has already checked that the connection is safe for a
// password.
type login struct {
	name, password string
	asked          int
	plain          bool
}

func (l *login) Start(server *smtp.ServerInfo) (string, []byte, error) {
	has := func(way string) bool {
		return slices.ContainsFunc(server.Auth, func(a string) bool { return strings.EqualFold(a, way) })
	}
	switch {
	case has("PLAIN"):
		l.plain = true
		return "PLAIN", []byte("\x00" + l.name + "\x00" + l.password), nil
	case has("LOGIN"):
		return "LOGIN", nil, nil
	}
	return "", nil, fmt.Errorf("the server offers no login by PLAIN or LOGIN, but %s", cmp.Or(strings.Join(server.Auth, " "), "none"))
}

func (l *login) Next(_ []byte, more bool) ([]byte, error) {
	l.asked++
	switch {
	case !more:
		return nil, nil
	case l.plain || l.asked > 2:
		return nil, errors.New("the server asks for more than a name and a password")
	case l.asked == 1:
		return []byte(l.name), nil
	}
	return []byte(l.password), nil
}
