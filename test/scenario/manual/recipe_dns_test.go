//go:build recipes

package manual

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRecipeDNS does what docs/dns.md says, with Debian's unbound. Then one server is set up wrong, and later dies.
func TestRecipeDNS(t *testing.T) {
	r := newRecipe(t, "docs/dns.md", map[string]string{"ns1": "web1", "ns2": "web2", "lb1": "lb1"})
	for name, address := range map[string]string{"ns1": "fd00::101", "ns2": "fd00::102", "lb1": "fd00::103", "client": "fd00::10"} {
		r.hosts[name].AddAddr("eth0", address+"/64")
	}
	r.runRest()
	answerFrom := func(when, network string, want ...string) {
		t.Helper()
		for _, vip := range []string{farm.VIP4, farm.VIP6} {
			var got []string
			for range 4 {
				got = append(got, dnsServerName(r.hosts["client"], network, vip))
			}
			slices.Sort(got)
			if !slices.Equal(slices.Compact(got), want) {
				t.Fatalf("%s: %s to %s: answers from %q, want %q", when, network, vip, got, want)
			}
		}
	}
	answerFrom("at the start", "udp", "ns1", "ns2")
	answerFrom("at the start", "tcp", "ns1", "ns2")
	entries := r.hosts["lb1"].Run("cat", "/proc/net/ip_vs_conn")
	clientHex := fmt.Sprintf(" %X ", r.hosts["client"].Addrs("eth0")[0].Addr().AsSlice())
	if strings.Contains(entries, "UDP"+clientHex) || !strings.Contains(entries, "TCP"+clientHex) {
		t.Errorf("want entries for the client's TCP queries, and none for UDP:\n%s", entries)
	}

	const file = " /etc/unbound/unbound.conf.d/vip.conf"
	const noticed = 4 * time.Second // as on the page
	r.sh("ns1", "sed -i.good 's/interface-automatic: yes/interface: 0.0.0.0\\n  interface: ::/'"+file+"; systemctl restart unbound")
	time.Sleep(noticed)
	answerFrom("ns1 answers from its own address", "udp", "ns2")
	answerFrom("ns1 answers from its own address", "tcp", "ns1", "ns2")
	r.sh("ns1", "mv"+file+".good"+file+"; systemctl restart unbound")
	r.await("lb1", "ipvsd status")
	answerFrom("ns1 is repaired", "udp", "ns1", "ns2")

	r.hosts["ns1"].Cut()
	time.Sleep(noticed)
	answerFrom("ns1 is dead", "udp", "ns2")
	answerFrom("ns1 is dead", "tcp", "ns2")
}

// dnsServerName asks for the server's host name on a connected socket, which takes answers only from the VIP.
// It returns the name, or what went wrong.
func dnsServerName(client *lab.Host, network, vip string) string {
	conn, err := client.Dial(network, net.JoinHostPort(vip, "53"), time.Second)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	question := new(dns.Msg).SetQuestion("hostname.bind.", dns.TypeTXT)
	question.Question[0].Qclass = dns.ClassCHAOS
	reply, _, err := new(dns.Client).ExchangeWithConn(question, &dns.Conn{Conn: conn})
	if err != nil {
		return err.Error()
	}
	if len(reply.Answer) != 1 {
		return fmt.Sprint(reply)
	}
	return reply.Answer[0].(*dns.TXT).Txt[0]
}
