package override

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhichFilesNeedDNS(t *testing.T) {
	for file, want := range map[string]int{"web2": 1, "a": 0, "web2:http": 0, "": 0} {
		synctest.Test(t, func(t *testing.T) {
			d, resolver := newDirector(t, farmOf(t, "1=a")), &names{}
			d.maintenance.lookup = resolver.lookup
			d.maintenance.resolveNames(t.Context(), []string{file}, map[string]*nameLookup{})
			wantEqual(t, file, resolver.asked, want)
		})
	}
}

func TestFailingDNSKeepsMaintenance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, resolver := newDirector(t, farmOf(t, "1")), &names{addrs: map[string]string{"web1": "10.0.0.1"}}
		d.maintenance.lookup = resolver.lookup
		hosts := map[string]*nameLookup{}
		warningsAfterLookup := func(ctx context.Context) int {
			time.Sleep(lookupInterval)
			d.maintenance.resolveNames(ctx, []string{"web1"}, hosts)
			return strings.Count(d.logged.String(), "unknown host")
		}
		stopped, stop := context.WithCancel(t.Context())
		stop()
		warningsAfterLookup(t.Context())
		resolver.fail = &net.DNSError{Err: "timeout", IsTimeout: true}
		wantEqual(t, "warnings at a stop", warningsAfterLookup(stopped), 0)
		wantEqual(t, "warnings", warningsAfterLookup(t.Context()), 1)
		wantEqual(t, "warnings after a repetition", warningsAfterLookup(t.Context()), 1)
		wantEqual(t, "addresses", len(hosts["web1"].addrs), 1)
	})
}
