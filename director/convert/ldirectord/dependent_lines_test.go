package ldirectord

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
)

// bothWays runs a test with what a director makes of a file, and with its import.
func bothWays(t *testing.T, text string, test func(t *testing.T, cfg *config.Config, messages string)) {
	t.Helper()
	t.Run("load", func(t *testing.T) {
		cfg, warnings, err := loadText(text)
		if err != nil {
			t.Fatal(err)
		}
		test(t, cfg, fmt.Sprint(warnings))
	})
	t.Run("import", func(t *testing.T) {
		result := imported(t, text, testOptions())
		cfg, _, err := config.Parse("out", result.TOML())
		if err != nil {
			t.Fatal(err)
		}
		test(t, cfg, notes(result))
	})
}

func TestIntervalOfASection(t *testing.T) {
	for _, tt := range []struct {
		text  string
		want  time.Duration
		warns bool
	}{
		{web + "\tcheckinterval=120\n", 10 * time.Second, true},
		{"fork=no\ncheckinterval=2\n" + web + "\tcheckinterval=5\n", 2 * time.Second, true},
		{web + "\tcheckinterval=3\n", 3 * time.Second, true},
		{web + "\tcheckinterval=10\n", 10 * time.Second, false},
		{"fork=yes\n" + web + "\tcheckinterval=120\n", 120 * time.Second, false},
		{web + "\tcheckinterval=120\nfork=yes\n", 120 * time.Second, false},
	} {
		bothWays(t, tt.text, func(t *testing.T, cfg *config.Config, messages string) {
			if got := cfg.Virtuals[0].Reals[0].Check.Interval; got != tt.want {
				t.Errorf("%q: the interval is %v, want %v", tt.text, got, tt.want)
			}
			if got := strings.Contains(messages, "fork=yes"); got != tt.warns {
				t.Errorf("%q: warning = %v, want %v: %s", tt.text, got, tt.warns, messages)
			}
		})
	}
}

func TestLinesThatDependOnOthers(t *testing.T) {
	const second = "virtual=192.0.2.2:80\n\treal=10.0.0.1:80 gate\n"
	for _, tt := range []struct {
		text, message string
		want          bool
	}{
		{web + "\tcheckcommand=/bin/false\n", "checkcommand: ldirectord ignores", true},
		{web + "\tchecktype=external\n\tcheckcommand=/bin/false\n", "checkcommand: ldirectord ignores", false},
		{web + "\tcheckcount=3\n", "checkcount: ldirectord ignores", true},
		{web + "\tchecktype=ping\n\tcheckcount=3\n", "checkcount: ldirectord ignores", false},
		{web + "\tchecktype=ping\n\tcheckport=81\n", "checkport: ldirectord ignores", true},
		{web + "\tcheckport=81\n", "checkport: ldirectord ignores", false},
		{web + second + "\thttpmethod=HEAD\n", "with the httpmethod of the section in line 2", true},
		{web + second + "\tnegotiatetimeout=1\n", "with the timeout of the section in line 2", true},
		{web + second + "\thttpmethod=GET\n", "only once", false},
		{web + second + "\thttpmethod=HEAD\n\trequest=\"other\"\n", "only once", false},
		{"fork=yes\n" + web + second + "\thttpmethod=HEAD\n", "only once", false},
	} {
		bothWays(t, tt.text, func(t *testing.T, _ *config.Config, messages string) {
			if got := strings.Contains(messages, tt.message); got != tt.want {
				t.Errorf("%q: message %q = %v, want %v: %s", tt.text, tt.message, got, tt.want, messages)
			}
		})
	}
}
