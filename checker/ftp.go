package checker

import (
	"context"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
)

// ftpKind checks FTP (RFC 959, 2428, 4217): greeting, optional AUTH TLS, USER and PASS,
// optional download of a file over a passive connection to the same address, QUIT.
var ftpKind = kind{
	typ: FTP, keys: keysOf("login", "password_file", "request", "receive", "tls", "starttls"), port: 21, secure: 990,
	fill: fillFTP, valid: (*problems).ftp, build: dialogue(checkFTP),
}

// anonymous is the default login. Servers accept any password for it.
const anonymous = "anonymous"

func fillFTP(s *Spec) { s.Login = or(s.Login, anonymous) }

func (v *problems) ftp(s Spec) {
	fillFTP(&s)
	if s.Login != anonymous {
		v.password(s)
	}
	if s.Receive != "" && s.Request == "" {
		v.add("receive", "needs request, the file to fetch and compare with this pattern")
	}
	v.oneLine("request", s.Request)
}

func checkFTP(ctx context.Context, s *session) Result {
	greeting := s.readStatusReply("220")
	if s.spec.Quirks.Lenient && s.receive == nil { // it ignores a login or a download that fails
		return s.greeted(greeting.last, "QUIT")
	}
	if s.spec.StartTLS {
		s.command("AUTH TLS", "234")
		s.tlsHandshake()
	}
	if s.command("USER "+s.spec.Login, "230", "331").code == "331" {
		s.commandSecret("PASS ", or(s.password(), "ipvsd@"), "230", "202")
	}
	r := good("logged in as " + s.spec.Login).withSample(greeting.last)
	if s.spec.Request != "" {
		r = s.fetch(ctx)
	}
	if r.OK {
		s.quit("QUIT")
	}
	return r
}

// fetch downloads the file, up to maxDialog bytes.
func (s *session) fetch(ctx context.Context) Result {
	if s.tls != nil {
		s.command("PBSZ 0", "200")
		s.command("PROT P", "200")
	}
	s.command("TYPE I", "200")
	port := s.passive()
	if s.err != nil {
		return Result{}
	}
	probe, spec := *s.dialogueProbe, *s.spec
	probe.spec, spec.ProxyProtocol = &spec, "" // servers expect the header only on the control connection
	data := &session{dialogueProbe: &probe, resume: s.resume, t: s.t, until: s.until}
	defer data.close()
	data.dial(ctx, port)
	if data.err == nil {
		s.command("RETR "+s.spec.Request, "125", "150")
	}
	if s.err != nil {
		return Result{}
	}
	if s.tls != nil {
		data.tlsHandshake()
	}
	return s.receiveFile(data)
}

func (s *session) receiveFile(data *session) Result {
	data.await("the file")
	var file []byte
	if data.err == nil {
		file, data.err = io.ReadAll(data.in)
	}
	cut := errors.Is(data.err, errLongDialog)
	if data.err != nil && !cut && !errors.Is(data.err, io.ErrUnexpectedEOF) {
		r := data.failure()
		r.Reason, r.Refused = "data connection: "+r.Reason, false
		return r
	}
	s.t.done("%d bytes of %s", len(file), s.spec.Request)
	// With TLS, some servers confirm the transfer only after the client has closed
	// the data connection.
	data.ok = true
	data.close()
	if !cut { // if cut, the server is still sending
		s.await("the end of RETR")
		s.readStatusReply("226", "250")
	}
	r := s.matched(file, s.spec.Request, "got "+s.spec.Request)
	r.Sample = sample(file)
	if cut && !r.OK {
		r.Reason = "first 256 KiB of " + r.Reason
	}
	return r
}

// passive requests a passive connection and returns its port. It ignores the address in
// the answer: a different address would be another server, or a wrong address from behind
// NAT.
func (s *session) passive() uint16 {
	command, code, read := "PASV", "227", pasvPort
	if s.spec.Target.Addr().Unmap().Is6() {
		command, code, read = "EPSV", "229", epsvPort
	}
	answer := s.command(command, code).last
	port, ok := read(answer)
	if !ok {
		s.refuse(answer)
	}
	return port
}

// pasvNumbers matches the six numbers in "227 Entering Passive Mode (h1,h2,h3,h4,p1,p2)".
// The parentheses are optional.
const pasvNumbers = `[^\d,](?:\d+,){4}(\d+),(\d+)(?:[^\d,]|$)`

func pasvPort(line string) (uint16, bool) {
	m := regexp.MustCompile(pasvNumbers).FindStringSubmatch(line)
	if m == nil {
		return 0, false
	}
	high, err := strconv.ParseUint(m[1], 10, 8)
	low, err2 := strconv.ParseUint(m[2], 10, 8)
	if err != nil || err2 != nil {
		return 0, false
	}
	port := uint16(high<<8 | low)
	return port, port != 0
}

// epsvPort returns the port in "229 Entering Extended Passive Mode (|||6446|)". The
// delimiter can be any character.
func epsvPort(line string) (uint16, bool) {
	_, rest, ok := strings.Cut(line, "(")
	if !ok || len(rest) < 5 || rest[1] != rest[0] || rest[2] != rest[0] {
		return 0, false
	}
	digits, _, ok := strings.Cut(rest[3:], rest[:1])
	port, err := strconv.ParseUint(digits, 10, 16)
	return uint16(port), ok && err == nil && port != 0
}
