package keepalived

import (
	"fmt"
	"testing"
)

func TestClientCertificate(t *testing.T) {
	const (
		https = "SSL_GET {\nurl {\npath /\n}\n}"
		tcp   = "TCP_CHECK {\n}"
		pair  = "certificate /etc/c.pem\nkey /etc/k.pem\n"
		keys  = "client_cert = \"/etc/c.pem\"\nclient_key = \"/etc/k.pem\""
	)
	conf := func(ssl string, checks ...string) string {
		servers := ""
		for i, check := range checks {
			servers += fmt.Sprintf("real_server 10.0.0.%d 80 {\n%s\n}\n", i+1, check)
		}
		return fmt.Sprintf(oneVirtual, servers) + "SSL {\n" + ssl + "}\n"
	}
	rights := []string{"the user ipvsd"}
	for _, c := range []keyword{
		{name: "all servers", conf: conf(pair, https, https), want: keys, lost: rights},
		{name: "most servers", conf: conf(pair, https, https, tcp), want: keys, lost: rights},
		{name: "no TLS", conf: conf(pair, tcp), not: "client_cert", lost: rights},
		{name: "encrypted", conf: conf(pair+"password x\n", https), want: keys, lost: []string{"openssl pkey"}},
		{name: "no key", conf: conf("certificate /etc/c.pem\n", https), not: "client_cert", lost: []string{"needs both"}},
		{name: "relative", conf: conf("certificate c.pem\nkey k.pem\n", https), not: "client_cert", lost: []string{"absolute"}},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, c.conf) })
	}
}
