package checker

import (
	"net/netip"
	"reflect"
	"slices"
)

// kind defines one check type. To add a protocol:
//
//   - write one file, named after the protocol, with its kind, its dialogue and the
//     functions that parse the answers (each with a fuzz test);
//   - add the kind to kinds, below, and its constant to spec.go;
//   - add each new configuration key to Spec, to fields, to rawCheck of
//     director/config, and to reference.toml;
//   - describe it in docs/checks.md;
//   - test it with the stand-in servers of standin_test.go.
//
// The field keys alone determines which configuration keys a type uses: Validate
// rejects all others, normalized clears them, and the defaults of the configuration
// file for them are not applied.
type kind struct {
	typ    Type
	keys   keySet
	port   uint16 // default port if the real server has none; 0: the port is required
	secure uint16 // default port with tls = true
	tls    tlsMode
	target targeting

	fill  func(*Spec)                              // fills in defaults; may be nil
	valid func(*problems, Spec)                    // validation specific to the type; may be nil
	build func(*Spec, buildContext) (probe, error) // creates the probe; nil: never checked
}

// tlsMode says whether a check type always uses TLS.
type tlsMode uint8

const (
	noTLS     tlsMode = iota // no TLS unless the keys tls or starttls enable it
	alwaysTLS                // TLS from the first byte
)

// targeting says how a check type uses the port of the target.
type targeting uint8

const (
	portNeeded targeting = iota
	portPassed           // optional; passed to the external command
	portless
)

// kinds lists all check types, in the order used in messages.
var kinds = []kind{
	connectKind, httpKind, httpsKind, httpProxyKind, tlsKind,
	ftpKind, imapKind, imapsKind, nntpKind, popKind, popsKind, simpleTCPKind,
	smtpKind, submissionKind, smtpsKind, redisKind, memcachedKind, agentKind,
	dnsKind, grpcKind, ldapKind, ldapsKind, mysqlKind, oracleKind, pgsqlKind, radiusKind, sipKind, udpKind,
	fileKind, pingKind, externalKind, onKind, offKind,
}

var (
	onKind  = kind{typ: On, target: portless}
	offKind = kind{typ: Off, target: portless}
)

// Types returns the names of all check types for real servers.
func Types() []string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = string(k.typ)
	}
	return names
}

// kindOf returns the kind of t, or nil if t is unknown.
func kindOf(t Type) *kind {
	if t == Process {
		return &processKind
	}
	for i := range kinds {
		if kinds[i].typ == t {
			return &kinds[i]
		}
	}
	return nil
}

func (k *kind) uses(s *Spec) keySet {
	keys := k.keys
	if k.speaksTLS(s) {
		keys |= tlsKeys
	}
	if k.target == portNeeded && k.typ != Connect {
		keys |= ratioKey
	}
	if k.usesTCP(s) {
		keys |= proxyKey
	}
	return keys
}

// usesTCP reports whether the check always connects by TCP.
func (k *kind) usesTCP(s *Spec) bool {
	switch k.typ {
	case Connect:
		return s.Protocol == "" || s.Protocol == "tcp"
	case DNS, SIP:
		return s.Protocol == "tcp" || s.TLS
	}
	return k.target == portNeeded && !s.Datagrams()
}

// speaksTLS reports whether the check makes or may make a TLS handshake. With
// follow_redirects, a redirect can lead to HTTPS.
func (k *kind) speaksTLS(s *Spec) bool {
	return k.tls == alwaysTLS || s.TLS && k.keys.has("tls") || s.StartTLS && k.keys.has("starttls") ||
		s.Follow && k.keys.has("follow_redirects")
}

// Uses reports whether s uses a key of the configuration file. This depends on the
// type and on whether the check uses TLS. Uses does not cover the keys that all
// types have in common.
func (s Spec) Uses(key string) bool {
	k := kindOf(s.Type)
	switch {
	case k == nil:
		return false
	case key == "port":
		return k.target != portless
	}
	return k.uses(&s).has(key)
}

// DefaultPort returns the protocol's default port, which is checked if neither the
// real server nor the check sets a port. It returns 0 if there is no default.
func (s Spec) DefaultPort() uint16 {
	k := kindOf(s.Type)
	switch {
	case k == nil:
		return 0
	case s.TLS && k.secure != 0:
		return k.secure
	}
	return k.port
}

// Checked reports whether checks of this type run. It is false for On and Off.
func (t Type) Checked() bool { return t != On && t != Off }

// RequestsWeight reports whether the check can set the weight of the real server.
func (s Spec) RequestsWeight() bool { return s.Type == Agent || s.Type == File || s.DynamicWeight }

// Field is a field of Spec that only some types use, with its configuration key.
type Field struct {
	Key string
	at  func(*Spec) any // returns a pointer to the field
}

// Value returns the field of s. It can be set.
func (f Field) Value(s *Spec) reflect.Value { return reflect.ValueOf(f.at(s)).Elem() }

// fields lists all such fields, in the order in which Validate reports problems. Keys
// that decide whether a check uses TLS come before those that only TLS needs.
var fields = [...]Field{
	{"request", func(s *Spec) any { return &s.Request }},
	{"receive", func(s *Spec) any { return &s.Receive }},
	{"login", func(s *Spec) any { return &s.Login }},
	{"password_file", func(s *Spec) any { return &s.PasswordFile }},
	{"secret_file", func(s *Spec) any { return &s.SecretFile }},
	{"database", func(s *Spec) any { return &s.Database }},
	{"send", func(s *Spec) any { return &s.Send }},
	{"expect", func(s *Spec) any { return &s.Expect }},
	{"connect_ratio", func(s *Spec) any { return &s.Ratio }},
	{"method", func(s *Spec) any { return &s.Method }},
	{"virtualhost", func(s *Spec) any { return &s.VirtualHost }},
	{"status", func(s *Spec) any { return &s.Status }},
	{"headers", func(s *Spec) any { return &s.Headers }},
	{"follow_redirects", func(s *Spec) any { return &s.Follow }},
	{"json_field", func(s *Spec) any { return &s.JSONField }},
	{"json_value", func(s *Spec) any { return &s.JSONValue }},
	{"digest", func(s *Spec) any { return &s.Digest }},
	{"drain_status", func(s *Spec) any { return &s.DrainStatus }},
	{"http2", func(s *Spec) any { return &s.HTTP2 }},
	{"record", func(s *Spec) any { return &s.Record }},
	{"grpc_service", func(s *Spec) any { return &s.GRPCService }},
	{"unsigned_first", func(s *Spec) any { return &s.UnsignedFirst }},
	{"tls", func(s *Spec) any { return &s.TLS }},
	{"starttls", func(s *Spec) any { return &s.StartTLS }},
	{"proxy_protocol", func(s *Spec) any { return &s.ProxyProtocol }},
	{"server_name", func(s *Spec) any { return &s.ServerName }},
	{"ca_file", func(s *Spec) any { return &s.CAFile }},
	{"verify", func(s *Spec) any { return &s.Insecure }},
	{"min_tls", func(s *Spec) any { return &s.MinTLS }},
	{"client_cert", func(s *Spec) any { return &s.ClientCert }},
	{"client_key", func(s *Spec) any { return &s.ClientKey }},
	{"min_days", func(s *Spec) any { return &s.MinDays }},
	{"command", func(s *Spec) any { return &s.Command }},
	{"dynamic_weight", func(s *Spec) any { return &s.DynamicWeight }},
	{"file", func(s *Spec) any { return &s.File }},

	// These have no configuration key: other settings of the file fill Protocol, and
	// the fields that describe the virtual service to an external command.
	{Key: "protocol"},
	{Key: "virtual"},
}

// Fields returns the fields that have a configuration key.
func Fields() []Field { return fields[:len(fields)-2] }

// keySet is a set of keys, with one bit for each element of fields.
type keySet uint64

// Keys that many types share.
var (
	tlsKeys  = keysOf("server_name", "ca_file", "verify", "min_tls", "client_cert", "client_key", "min_days")
	ratioKey = keysOf("connect_ratio")
	proxyKey = keysOf("proxy_protocol")
)

func keysOf(names ...string) keySet {
	var set keySet
	for _, name := range names {
		i := slices.IndexFunc(fields[:], func(f Field) bool { return f.Key == name })
		if i < 0 {
			panic("checker: no field has the key " + name)
		}
		set |= 1 << i
	}
	return set
}

func (k keySet) has(key string) bool {
	i := slices.IndexFunc(fields[:], func(f Field) bool { return f.Key == key })
	return i >= 0 && k&(1<<i) != 0
}

// normalized replaces zero values with their defaults and clears fields that the type
// does not use, so that Specs for the same check are equal.
func (s Spec) normalized() Spec {
	k := kindOf(s.Type)
	switch {
	case k == nil:
		return s
	case k.build == nil:
		return Spec{Type: s.Type}
	}
	keys := k.uses(&s)
	for i, f := range Fields() {
		if keys&(1<<i) == 0 {
			f.Value(&s).SetZero()
		}
	}
	if !keys.has("protocol") {
		s.Protocol = ""
	}
	if !keys.has("virtual") {
		s.Virtual, s.VPort, s.RPort, s.VirtualName, s.Capabilities = "", 0, 0, "", false
	}
	if s.Interval <= 0 {
		s.Interval = DefaultInterval
	}
	if s.Timeout <= 0 {
		s.Timeout = DefaultTimeout
	}
	if s.Target.Port() == 0 {
		s.Target = netip.AddrPortFrom(s.Target.Addr(), s.DefaultPort())
	}
	if k.fill != nil {
		k.fill(&s)
	}
	return s
}
