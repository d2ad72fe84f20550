package member

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// fingerprint hashes what must be the same on all directors: the virtual services with their real servers and checks,
// and the addresses of the groups.
//
// Releases compare it during a rolling upgrade, so the JSON of the types in this file must never change for an existing file.
// A new field needs omitzero. A key whose default changes counts with its old default, unless the file sets it.
func fingerprint(cfg *config.Config) uint64 {
	groups := map[string][]netip.Addr{}
	for _, g := range cfg.Groups {
		name := g.Name
		if g.Holders == config.AllHolders {
			name += " on all directors" // no name has a space
		}
		groups[name] = g.VIPs
	}
	text, err := json.Marshal([]any{convertAll(cfg.FromFile().Virtuals, hashedVirtualOf), groups})
	if err != nil {
		panic("director: fingerprint of a file: " + err.Error()) // plain values, no cycles
	}
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}

// convertAll keeps nil and an empty list apart, as JSON does.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	out := make([]To, len(list))
	for i := range list {
		out[i] = convert(list[i])
	}
	return out
}

type hashedVirtual struct {
	Name, Comment string // Comment is always empty
	Line          int    // always 0
	Service       hashedService
	Quiescent     bool
	Exclusive     bool `json:",omitzero"`
	Fallback      *hashedDestination
	Reals         []hashedReal
	Discover      *hashedSource `json:",omitzero"`
	SNAT          struct {
		Enabled bool
		Address netip.Addr
	} `json:",omitzero"`
	Pool hashedPool

	// These are always empty, because each director may have its own notifications.
	Hooks struct{ RealUp, RealDown, VirtualUp, VirtualDown string }
	Email []string

	ProbeClients, Retry bool     `json:",omitzero"`
	Marked              []string `json:",omitzero"`
}

func hashedVirtualOf(v config.Virtual) hashedVirtual {
	h := hashedVirtual{
		Name: v.Name, Service: hashedServiceOf(v), Quiescent: v.Quiescent || v.QuiescentDefault, Exclusive: v.Exclusive,
		Reals: convertAll(v.Reals, hashedRealOf), Pool: hashedPoolOf(v), ProbeClients: v.ProbeClients, Retry: v.Retry,
	}
	h.Marked = convertAll(v.Marked, config.Ports.String)
	h.SNAT.Enabled, h.SNAT.Address = v.SNAT.Enabled, v.SNAT.Address
	if v.Fallback != nil {
		h.Fallback = new(hashedDestinationOf(*v.Fallback))
	}
	if d := v.Discover; d != nil {
		h.Discover = &hashedSource{
			File: d.File, DNS: d.DNS, HTTP: d.HTTP, Max: d.Max, Resolver: d.Resolver, Family: d.Family, KeepHolds: d.KeepHolds,
		}
	}
	return h
}

type hashedService struct {
	Family    table.Family
	Protocol  table.Protocol
	Addr      netip.AddrPort
	FWMark    uint32
	Scheduler string
	Flags     table.Flags
	Timeout   uint32
	PrefixLen uint8
	PE        string
}

func hashedServiceOf(v config.Virtual) hashedService {
	s := v.Service
	if v.FallbackDefault {
		s.Flags &^= table.Sched1
	}
	if v.WRRDefault {
		s.Scheduler = "wlc"
	}
	return hashedService{
		Family: s.Family, Protocol: s.Protocol, Addr: s.Addr, FWMark: s.FWMark,
		Scheduler: s.Scheduler, Flags: s.Flags, Timeout: s.Timeout, PrefixLen: s.PrefixLen, PE: s.PE,
	}
}

type hashedSource struct {
	File, DNS, HTTP string         `json:",omitzero"`
	Max             int            `json:",omitzero"`
	Resolver        netip.AddrPort `json:",omitzero"`
	Family          table.Family   `json:",omitzero"`
	KeepHolds       *time.Duration `json:",omitzero"`
}

type hashedPool struct {
	MinUp     int
	SlowStart time.Duration
	FailOpen  struct {
		Percent      int
		Within, Hold time.Duration
	}
	Damping struct {
		Falls        int
		Within, Calm time.Duration
	}
}

func hashedPoolOf(v config.Virtual) hashedPool {
	open, damping := v.Pool.FailOpen, v.Pool.Damping
	h := hashedPool{MinUp: v.Pool.MinUp, SlowStart: v.Pool.SlowStart}
	h.FailOpen.Percent, h.FailOpen.Within, h.FailOpen.Hold = open.Percent, open.Within, open.Hold
	h.Damping.Falls, h.Damping.Within, h.Damping.Calm = damping.MaxFailures, damping.Within, damping.StableTime
	return h
}

// hashedDestination is a real server or a fallback, as the kernel knows it.
type hashedDestination struct {
	Addr                 netip.AddrPort
	Forward              table.Forward
	Weight, Upper, Lower uint32
	Tunnel               struct {
		Type        uint8
		Port, Flags uint16
	}
}

func hashedDestinationOf(r table.Real) hashedDestination {
	h := hashedDestination{Addr: r.Addr, Forward: r.Forward, Weight: r.Weight, Upper: r.Upper, Lower: r.Lower}
	h.Tunnel.Type, h.Tunnel.Port, h.Tunnel.Flags = r.Tunnel.Type, r.Tunnel.Port, r.Tunnel.Flags
	return h
}

type hashedReal struct {
	hashedDestination
	Percent    bool
	Tier, Line int // Line is always 0
	Check      hashedSpec
	Rise, Fall int
	Further    []hashedCheck `json:",omitempty"`
}

func hashedRealOf(r config.Real) hashedReal {
	first := hashedCheckOf(r.FirstCheck())
	return hashedReal{
		hashedDestination: hashedDestinationOf(r.Real), Percent: r.Percent, Tier: r.Tier,
		Check: first.Spec, Rise: first.Rise, Fall: first.Fall, Further: convertAll(r.Further, hashedCheckOf),
	}
}

type hashedCheck struct {
	Spec       hashedSpec
	Rise, Fall int
}

func hashedCheckOf(c config.Check) hashedCheck {
	if c.FallDefault {
		c.Fall = 1
	}
	return hashedCheck{Spec: hashedSpecOf(c.Spec), Rise: c.Rise, Fall: c.Fall}
}

// hashedSpec lacks the source address, which each director may choose, and the secrets.
type hashedSpec struct {
	Type              checker.Type
	Protocol          string
	Target            netip.AddrPort
	Mark              uint32
	Via               netip.AddrPort
	Interval, Timeout time.Duration
	Ldirectord        bool `json:",omitzero"`

	Request, Receive, Login, Database, Send, Expect string
	Ratio                                           int
	PasswordFile, SecretFile                        string

	Method, VirtualHost, Status, Headers string
	Follow                               bool
	JSONField, JSONValue                 string
	Digest                               string `json:",omitzero"`
	HTTP2                                bool   `json:",omitzero"`
	DrainStatus                          int    `json:",omitzero"`
	ProxyProtocol                        string `json:",omitzero"`

	TLS, StartTLS         bool
	ServerName, CAFile    string
	Insecure              bool
	AnyName               bool `json:",omitzero"`
	MinTLS                uint16
	ClientCert, ClientKey string
	MinDays               int

	GRPCService, Record string

	Command, Virtual            string
	VPort, RPort                uint16
	Queue                       string `json:",omitzero"`
	DynamicWeight, Capabilities bool   `json:",omitzero"`
	VirtualName                 string
	File                        string `json:",omitzero"`
}

func hashedSpecOf(s checker.Spec) hashedSpec {
	return hashedSpec{
		Type: s.Type, Protocol: s.Protocol, Target: s.Target, Mark: s.Mark, Via: s.Via,
		Interval: s.Interval, Timeout: s.Timeout, Ldirectord: s.Quirks != checker.Quirks{},

		Request: s.Request, Receive: s.Receive, Login: s.Login, Database: s.Database, Send: s.Send, Expect: s.Expect,
		Ratio: s.Ratio, PasswordFile: s.PasswordFile, SecretFile: s.SecretFile,

		Method: s.Method, VirtualHost: s.VirtualHost, Status: s.Status, Headers: s.Headers, Follow: s.Follow,
		JSONField: s.JSONField, JSONValue: s.JSONValue, Digest: s.Digest, HTTP2: s.HTTP2,
		DrainStatus: s.DrainStatus, ProxyProtocol: s.ProxyProtocol,

		TLS: s.TLS, StartTLS: s.StartTLS, ServerName: s.ServerName, CAFile: s.CAFile, Insecure: s.Insecure,
		AnyName: s.AnyName, MinTLS: s.MinTLS, ClientCert: s.ClientCert, ClientKey: s.ClientKey, MinDays: s.MinDays,

		GRPCService: s.GRPCService, Record: s.Record,

		Command: s.Command, Virtual: s.Virtual, VPort: s.VPort, RPort: s.RPort, Queue: s.Queue,
		DynamicWeight: s.DynamicWeight, Capabilities: s.Capabilities, VirtualName: s.VirtualName, File: s.File,
	}
}
