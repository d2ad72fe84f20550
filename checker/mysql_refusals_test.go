package checker

import (
	"net"
	"strings"
	"testing"
)

func TestMySQLRefusesOnlyTheCheck(t *testing.T) {
	refuses := func(code uint16) func(net.Conn) {
		return hangsUp(string(mysqlPacket(0, strings.Replace(mysqlErr(code, "no"), "28000", "HY000", 1))))
	}
	snat := func(s *Spec) { s.SNAT = true }
	login := func(s *Spec) { s.Login = "probe" }
	nat := func(s *Spec) { s.NAT = true }
	secure := func(s *Spec) { s.StartTLS, s.Insecure = true, true }
	const cure = `login refused: no (1129); run "mysqladmin flush-hosts", and give the check a login…`
	tryAll(t, Spec{Type: MySQL}, []trial{
		{name: "method", serve: refuses(1524), ok: true, reason: "accepts logins…"},
		{name: "method with snat", serve: refuses(1524), with: snat, ok: true, reason: "accepts logins…"},
		{name: "method with a login", serve: refuses(1524), with: login, reason: "login refused: no (1524)"},
		{name: "host", serve: refuses(1130), ok: true, reason: "answers, but has no account…"},
		{name: "host with snat", serve: refuses(1130), with: snat, reason: "login refused: no (1130)"},
		{name: "host with a login", serve: refuses(1130), with: login, reason: "login refused: no (1130)"},
		{name: "blocked", serve: refuses(1129), ok: true, reason: "answers, but has blocked…"},
		{name: "blocked with snat", serve: refuses(1129), with: snat, reason: cure},
		{name: "blocked with nat", serve: refuses(1129), with: nat, reason: cure},
		{name: "blocked with TLS", serve: refuses(1129), with: secure, reason: cure},
		{name: "blocked with a login", serve: refuses(1129), with: login, reason: "login refused: no (1129)"},
	})
}
