package marks

import (
	"errors"
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
)

// The rules meet the kernel in test/scenario/forwarding.

func TestRules(t *testing.T) {
	const (
		v6     = `{ address = "[2001:db8::10]:53", protocol = ["tcp", "udp"], fwmark = 1 },`
		v4     = `{ address = "192.0.2.10:80,8000-8010", fwmark = 1 },`
		plain  = `{ address = "192.0.2.10:25" },`
		byHand = `{ fwmark = 2, family = "ipv4", check.port = 80 },`
	)
	for virtuals, want := range map[string]string{
		plain + byHand: "[]",
		v6 + byHand:    "[[2001:db8::10]:53/tcp gets mark 1 [2001:db8::10]:53/udp gets mark 1]",
		v6 + v4 + plain + byHand: "[keep mark 2 192.0.2.10:80/tcp gets mark 1 192.0.2.10:8000-8010/tcp gets mark 1 " +
			"[2001:db8::10]:53/tcp gets mark 1 [2001:db8::10]:53/udp gets mark 1]",
	} {
		cfg, _, err := config.Parse("f", []byte("virtual = ["+virtuals+"]"))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(Rules(cfg)); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", virtuals, got, want)
		}
	}
}

func TestErrorsOfKernelWithoutNftables(t *testing.T) {
	for errno, want := range map[unix.Errno]bool{
		unix.EPROTONOSUPPORT: true, unix.EOPNOTSUPP: true, unix.ENOENT: true, unix.EPERM: false, unix.ENOMEM: false,
	} {
		if got := errors.Is(explain(errno), ErrNoNftables); got != want {
			t.Errorf("%v: got %t, want %t", errno, got, want)
		}
	}
}
