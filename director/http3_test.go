package director_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// TestHTTP3LeavesDeadServer: a failed health page keeps the UDP flows, but no client may stay on a dead server.
func TestHTTP3LeavesDeadServer(t *testing.T) {
	const file = `[[virtual]]
address = "192.0.2.10:443"
protocol = ["udp", "tcp"]
forward = "nat"
check = { type = "http", interval = "1s", timeout = "1s" }
real = ["10.0.0.1:80", "10.0.0.2:80"]
`
	for keys, whenDead := range map[string]string{"": "- 1 -", "quiescent = true": "0 1 -"} {
		synctest.Test(t, func(t *testing.T) {
			s := runSite(t, file+keys)
			for _, step := range []struct {
				result checker.Result
				want   string
			}{
				{checker.Result{HasPage: true, Reason: "status 503"}, "0 1 -"},
				{checker.Result{Void: true, Reason: "too many open files"}, "0 1 -"},
				{closed, whenDead},
				{passes, "1 1 -"},
				{checker.Result{NoAnswer: true, Reason: "timeout"}, whenDead},
			} {
				s.answer(1, step.result, 0)
				time.Sleep(4 * time.Second)
				s.wantTable(keys+", "+step.result.Reason, step.want)
			}
		})
	}
}
