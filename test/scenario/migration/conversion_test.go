package migration

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestConversionKeepsOverrides converts the file of a stopped ldirectord, and pastes the commands that the import prints.
func TestConversionKeepsOverrides(t *testing.T) {
	f := newLdFarm(t)
	f.Host.Private("/var/lib/ipvsd")
	const marked = "virtual=7\n\treal=192.168.0.102:80 gate\n\treal=192.168.0.8:80 gate\n\treal=192.168.0.9:80 gate\n\tchecktype=on\n"
	file := f.Save("linked.cf", cfHead+cfWeb+cfOther+marked)
	f.Host.Run("ln", "-s", file, defaultCF)
	f.put(defaultCF+".toml", "[http]\nlisten = \":9200\"\n")
	f.want(0, "ldirectord start")
	f.want(0, "ipvsd drain 192.168.0.101 --deadline 1h")
	f.want(0, "ipvsd enable 192.168.0.101 --virtual 192.168.0.105:80")
	f.want(0, "ipvsd disable 192.168.0.102 --reason Ben's;disk")
	f.want(0, "ipvsd real set 192.168.0.105:80 192.168.0.101 --weight 5")
	f.Host.Run(farm.Binary(), "real", "remove", "fwmark 7", "192.168.0.8:80")
	f.Host.Run(farm.Binary(), "real", "add", "fwmark 7", "192.168.0.7")
	f.want(0, "ldirectord stop")

	code, converted, messages := f.call(farm.Binary(), "config", "import", file)
	t.Log(messages)
	if code != 3 {
		t.Fatalf("the import exits with %d, want 3", code)
	}
	f.Host.Start(farm.Binary(), "director", "-c", f.Save("new.toml", converted), "--socket", f.Socket())
	lab.Eventually(t, "another machine gets the metrics", func() bool {
		_, err := f.Client.Get("http://192.168.0.103:9200/metrics", time.Second)
		return err == nil
	})
	f.Await("the director is ready", func(s status.Status) bool { return s.Ready })
	commands := strings.Join(regexp.MustCompile(`(?m)^ipvsd .*`).FindAllString(messages, -1), "\n")
	f.Host.Run("sh", "-ec", `ipvsd() { "$`+farm.BinaryVar+`" "$@" --socket "$0"; }`+"\n"+commands, f.Socket())
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 5",
		"-a -f 7 -r 192.168.0.7:0 -g -w 1", "-a -f 7 -r 192.168.0.9:0 -g -w 1")
	lab.Eventually(t, "no other real server is in the table", func() bool { return strings.Count(f.Table(), "-a -") == 3 })
	if got, want := f.Status().Virtuals[0].Reals[1].Reason, "Ben's;disk"; !strings.Contains(got, want) {
		t.Errorf("the reason is %q, want %q", got, want)
	}
}
