package report

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

func TestAddVoidChecks(t *testing.T) {
	const own, vip = `{ type = "connect", source = "192.0.2.50" }`, `{ type = "http", source = "192.0.2.100" }`
	void := func(length time.Duration, noSource bool) checker.Status {
		since := time.Unix(1, 0)
		return checker.Status{Void: 1, VoidSince: since, Last: checker.Result{Start: since.Add(length), NoSource: noSource}}
	}
	noSource, noFile := void(time.Minute, true), void(time.Minute, false)
	several := func(list ...checker.Status) checker.Status { return checker.Status{Void: 1, Checks: list} }
	for _, c := range []struct {
		name, check string
		status      checker.Status
		want        int
	}{
		{"the source is missing", own, noSource, 1},
		{"not for long", own, void(time.Second, true), 0},
		{"a standby lacks the VIP", vip, noSource, 0},
		{"a check from the VIP has another cause", vip, noFile, 1},
		{"the second of two checks", "[" + vip + "," + own + "]", several(noSource, noSource), 1},
		{"both checks of one server", "[" + vip + "," + own + "]", several(noFile, noFile), 1},
		{"a reload has removed the check", own, several(checker.Status{}, noFile), 0},
	} {
		text := "[[virtual]]\nname = \"web\"\naddress = \"192.0.2.100:80\"\nreal = [\"192.0.2.1\"]\nforward = \"nat\"\n"
		cfg, _, err := config.Parse("ipvsd.toml", []byte(text+"check = "+c.check+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		out := status.Virtual{ChecksVoid: &status.VoidChecks{}}
		addVoidChecks(&out, cfg, cfg.Virtuals[0].Reals[0], c.status)
		if got := out.ChecksVoid.Reals; got != c.want {
			t.Errorf("%s: got %d real servers, want %d", c.name, got, c.want)
		}
	}
}
