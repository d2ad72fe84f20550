package convert

import "strings"

// knownPorts has service names of the IANA registry that are common in load
// balancer configurations, for machines without /etc/services. Names that exist
// for one protocol only include the protocol.
var knownPorts = map[string]uint16{
	"ftp": 21, "ssh/tcp": 22, "telnet/tcp": 23, "smtp/tcp": 25, "mail/tcp": 25, "domain": 53, "tftp/udp": 69,
	"http/tcp": 80, "www/tcp": 80, "kerberos": 88, "pop3/tcp": 110, "pop-3/tcp": 110, "sunrpc": 111, "nntp/tcp": 119,
	"ntp/udp": 123, "imap/tcp": 143, "imap2/tcp": 143, "snmp": 161, "ldap": 389, "https": 443, "submissions/tcp": 465,
	"ssmtp/tcp": 465, "smtps/tcp": 465, "syslog/udp": 514, "submission/tcp": 587, "ldaps": 636, "ftps/tcp": 990,
	"imaps/tcp": 993, "pop3s/tcp": 995, "ms-sql-s/tcp": 1433, "radius": 1812, "radius-acct": 1813, "nfs": 2049,
	"mysql/tcp": 3306, "postgresql/tcp": 5432, "sip": 5060, "sip-tls": 5061, "redis/tcp": 6379, "http-alt": 8080,
	"webcache/tcp": 8080,
}

// LookupPort returns the port of a service name.
func (o Options) LookupPort(name, protocol string) (uint16, bool) {
	if o.Port != nil {
		if port, ok := o.Port(name, protocol); ok {
			return port, true
		}
	}
	for _, key := range []string{name, name + "/tcp", name + "/udp"} {
		if port, ok := knownPorts[key]; ok && (key == name || strings.HasSuffix(key, protocol)) {
			return port, true
		}
	}
	return 0, false
}
