package gate

import (
	"fmt"
	"strings"

	"github.com/ipvsd/ipvsd/checker"
)

// specText must be the same in the previous release, because `ipvsd plan` compares with the running director.
// So these names and their order are fixed. Append a new field only if it is set.
func specText(s checker.Spec) string {
	fields := []struct {
		name  string
		value any
	}{
		{"Type", s.Type},
		{"Protocol", s.Protocol},
		{"Target", s.Target},
		{"Mark", s.Mark},
		{"Via", s.Via},
		{"Source", s.Source},
		{"Interval", s.Interval},
		{"Timeout", s.Timeout},
		{"Own", s.Own},
		{"Near", s.Near},
		{"Ldirectord", s.Quirks != checker.Quirks{}},
		{"SNAT", s.SNAT},
		{"NAT", s.NAT},
		{"Request", s.Request},
		{"Receive", s.Receive},
		{"Login", s.Login},
		{"Database", s.Database},
		{"Send", s.Send},
		{"Expect", s.Expect},
		{"Ratio", s.Ratio},
		{"PasswordFile", s.PasswordFile},
		{"SecretFile", s.SecretFile},
		{"Password", s.Password},
		{"Secret", s.Secret},
		{"Method", s.Method},
		{"VirtualHost", s.VirtualHost},
		{"Status", s.Status},
		{"Headers", s.Headers},
		{"Follow", s.Follow},
		{"JSONField", s.JSONField},
		{"JSONValue", s.JSONValue},
		{"Digest", s.Digest},
		{"HTTP2", s.HTTP2},
		{"DrainStatus", s.DrainStatus},
		{"ProxyProtocol", s.ProxyProtocol},
		{"TLS", s.TLS},
		{"StartTLS", s.StartTLS},
		{"ServerName", s.ServerName},
		{"CAFile", s.CAFile},
		{"Insecure", s.Insecure},
		{"AnyName", s.AnyName},
		{"MinTLS", s.MinTLS},
		{"ClientCert", s.ClientCert},
		{"ClientKey", s.ClientKey},
		{"MinDays", s.MinDays},
		{"GRPCService", s.GRPCService},
		{"Record", s.Record},
		{"UnsignedFirst", s.UnsignedFirst},
		{"Command", s.Command},
		{"Virtual", s.Virtual},
		{"VPort", s.VPort},
		{"RPort", s.RPort},
		{"Queue", s.Queue},
		{"DynamicWeight", s.DynamicWeight},
		{"Capabilities", s.Capabilities},
		{"VirtualName", s.VirtualName},
		{"File", s.File},
	}
	texts := make([]string, len(fields))
	for i, f := range fields {
		texts[i] = fmt.Sprintf("%s:%v", f.name, f.value)
	}
	return "{" + strings.Join(texts, " ") + "}"
}
