//go:build recipes

package manual

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const logsAndProxies = "docs/logs-and-proxies.md"

func beginsSquid(b *block) bool { return strings.Contains(b.text, "squid") }

// TestRecipeSyslog follows the page with Debian's rsyslog. Then it restarts each server under senders that never pause.
func TestRecipeSyslog(t *testing.T) {
	r := newRecipe(t, logsAndProxies, map[string]string{"log1": "web1", "log2": "web2", "lb1": "lb1"})
	r.rest = r.rest[:slices.IndexFunc(r.rest, beginsSquid)]
	r.sh("client", `echo 'module(load="imudp") input(type="imudp" port="514")' >/etc/rsyslog.d/application.conf`)
	r.runRest()
	r.await("lb1", "ipvsd status")
	time.Sleep(time.Second) // rsyslogd opens its ports after it has forked

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	sent := map[string]<-chan int{
		"tcp": sendLines(ctx, t, r.hosts["client"], "127.0.0.1:514", "tcp"), // through the client's rsyslogd
		"udp": sendLines(ctx, t, r.hosts["client"], farm.VIP4+":514", "udp"),
	}
	servers := map[string]string{"log1": "192.168.0.101", "log2": "192.168.0.102"}
	for name, address := range servers {
		time.Sleep(5 * time.Second)
		r.sh("lb1", "ipvsd drain --wait "+address)
		r.sh(name, "systemctl stop rsyslog; sleep 3; systemctl restart rsyslog")
		r.sh("lb1", "ipvsd enable --wait "+address)
	}
	logged := func(server, kind string) []string {
		return regexp.MustCompile(kind+`-line \d+`).FindAllString(r.hosts[server].Run("cat", "/var/log/syslog"), -1)
	}
	for kind := range sent {
		for name := range servers {
			before := len(logged(name, kind))
			lab.Within(t, time.Minute, name+" gets "+kind+" again", func() bool {
				time.Sleep(time.Second)
				return len(logged(name, kind)) > before
			})
		}
	}
	stop()
	time.Sleep(2 * time.Second)
	for kind, count := range sent {
		lines := slices.Concat(logged("log1", kind), logged("log2", kind))
		slices.Sort(lines)
		if got, want := len(slices.Compact(lines)), <-count; got != want {
			t.Errorf("%s: the servers have %d lines, want %d", kind, got, want)
		}
	}
}

// sendLines sends numbered messages from one UDP socket until ctx ends, and then returns their number.
func sendLines(ctx context.Context, t *testing.T, from *lab.Host, to, kind string) <-chan int {
	conn, err := from.Dial("udp", to, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	count := make(chan int, 1)
	go func() {
		defer conn.Close()
		n := 0
		for ; ctx.Err() == nil; n++ {
			fmt.Fprintf(conn, "<14>app: %s-line %d", kind, n)
			time.Sleep(50 * time.Millisecond)
		}
		count <- n
	}()
	return count
}

// TestRecipeSquid follows the page with Debian's squid. Then it drains one proxy.
func TestRecipeSquid(t *testing.T) {
	const sites = 10
	r := newRecipe(t, logsAndProxies, map[string]string{"proxy1": "web1", "proxy2": "web2", "lb1": "lb1"})
	r.rest = r.rest[slices.IndexFunc(r.rest, beginsSquid):]
	r.sh("web3", "ip route add local 192.0.2.0/24 dev lo")
	r.hosts["web3"].Web(":80", "site")
	r.hosts["proxy1"].Route("192.0.2.0/24", "192.168.0.106")
	r.hosts["proxy2"].Route("192.0.2.0/24", "192.168.0.106")
	r.hosts["client"].Route("192.0.2.0/24", farm.VIP4)
	r.runRest()
	r.await("lb1", "ipvsd status")
	r.sh("lb1", "! ipvsd doctor | grep mark-")

	browse := func() (first, second int) {
		t.Helper()
		for n := range sites {
			if _, err := r.hosts["client"].Get(fmt.Sprintf("http://192.0.2.%d/", 1+n), 3*time.Second); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Second) // Squid buffers its log
		logged := func(proxy string) int {
			return strings.Count(r.hosts[proxy].Run("cat", "/var/log/squid/access.log"), " 192.168.0.10 ")
		}
		return logged("proxy1"), logged("proxy2")
	}
	first, second := browse()
	if first == 0 || second == 0 || first+second != sites {
		t.Fatalf("the proxies logged the client %d and %d times, want a share of %d for each", first, second, sites)
	}
	r.sh("lb1", "ipvsd drain 192.168.0.101")
	if _, got := browse(); got != second+sites {
		t.Errorf("in the drain of the other one, proxy2 got %d requests, want %d", got-second, sites)
	}
}
