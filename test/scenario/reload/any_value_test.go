package reload

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
	"github.com/ipvsd/ipvsd/test/seed"
)

var (
	valueRounds = flag.Int("values.rounds", 12, "TestAnyValue: how many files it loads")
	valueSeed   = seed.Flag("values.seed", 1, "TestAnyValue: chooses the values and what they become")
)

// anyFile is the file of both directors, except for what each has of its own.
const anyFile = `witnesses = ["192.168.0.1"]
profile = "standard"
quorum = "witness"
isolated = "keep"
preempt = false
[cluster.sync]
enabled = true
id = 1
[[cluster.track]]
interface = "eth0"
[[cluster.track]]
gateway = "192.168.0.1"
weight = 0
interval = "1s"
timeout = "500ms"
[[cluster.track]]
command = "/bin/true"
weight = 0
[[group]]
name = "front"
vips = ["192.168.0.105"]
holders = "one"
[[vip]]
address = "192.168.0.105/32"
interface = "eth0"
[sysctl]
manage = true
[ipvs]
tcp_timeout = "15m"
[check]
type = "http"
request = "/ldirector.html"
receive = "Test Page"
status = "200"
port = 80
path = "direct"
interval = "1s"
timeout = "500ms"
rise = 1
fall = 2
[[pool]]
name = "nodes"
real = ["192.168.0.101", "192.168.0.102"]
[[virtual]]
name = "web"
address = "192.168.0.105:80"
protocol = "tcp"
pool = "nodes"
scheduler = "rr"
forward = "dr"
quiescent = true
persistence = "0s"
slow_start = "0s"
min_up = 1
fallback = { address = "192.168.0.109" }
[[virtual]]
name = "lone"
address = "192.168.0.105:8080"
[virtual.check]
type = "on"
[[virtual.real]]
address = "192.168.0.101"
weight = 1
`

// otherWords are the values that a word may be confused with.
var otherWords = [][]string{
	{"standard", "fast", "relaxed"},
	{"witness", "majority", "none"},
	{"keep", "drop"},
	{"one", "all"},
	{"direct", "vip"},
	{"http", "https", "connect", "ping", "smtp", "on", "off"},
	{"tcp", "udp", "sctp"},
	{"rr", "wlc", "sh", "mh", "fo"},
	{"dr", "nat", "tun"},
	{"/bin/true", "/bin/false"},
	{"eth0", "lo", "eht0"},
}

// onlyWithTraffic are the keys whose mistakes no gate can see; docs/apply.md names them.
var onlyWithTraffic = []string{"forward"}

// mistype returns another value of the same type.
func mistype(r *rand.Rand, value string) string {
	text, err := strconv.Unquote(value)
	if n, notNumber := strconv.Atoi(value); notNumber == nil {
		return strconv.Itoa([]int{n + 1, 10*n + 1, max(n-1, 0) + 5*(1-min(n, 1))}[r.IntN(3)])
	} else if err != nil {
		return strconv.FormatBool(value == "false")
	}
	for _, words := range otherWords {
		if i := slices.Index(words, text); i >= 0 {
			return strconv.Quote(words[(i+1+r.IntN(len(words)-1))%len(words)])
		}
	}
	b := []byte(text)
	if digits := regexp.MustCompile(`\d`).FindAllIndex(b, -1); digits != nil {
		i := digits[len(digits)-1-r.IntN(min(len(digits), 5))][0] // most often the end of an address, or its port
		b[i] = '0' + (b[i]-'0'+1+byte(r.IntN(9)))%10
	} else {
		b = slices.Delete(b, len(b)-1, len(b))
	}
	return strconv.Quote(string(b))
}

// mutate changes one value of a file, and returns its key, too.
func mutate(r *rand.Rand, file string) (changed, key, what string) {
	values := regexp.MustCompile(`"[^"]*"|\b(\d+|true|false)\b`).FindAllStringIndex(file, -1)
	at := values[r.IntN(len(values))]
	line := file[strings.LastIndexByte(file[:at[0]], '\n')+1:]
	key, _, _ = strings.Cut(line, " ")
	value := mistype(r, file[at[0]:at[1]])
	return file[:at[0]] + value + file[at[1]:], key, fmt.Sprintf("%s: %s -> %s", key, file[at[0]:at[1]], value)
}

// TestAnyValue mistypes one value of a working cluster's file after the other, and loads it in each way. The file is
// refused, or a warning names what it removes, or no request fails.
func TestAnyValue(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.Web(":8080", h.Name)
	}
	const shared = "\nautoreload = false\nremoval_grace = \"60s\"\nwatch_between_checks = true\n[cluster]\n" +
		"join = [\"192.168.0.111\", \"192.168.0.112\"]\ninterface = \"eth0\"\n"
	good := shared + anyFile
	own := func(l *farm.Director, file string) string {
		i := slices.Index(c.Directors, l)
		keys := farm.ClusterTable(l.Name, c.Key) + fmt.Sprintf("listen = \"192.168.0.%d\"\npriority = %d\n", 111+i, 100-10*i)
		return fmt.Sprintf("[director]\nstate_dir = %q", l.StateDir()) + strings.Replace(file, "[cluster]\n", keys, 1)
	}
	write := func(l *farm.Director, file string) {
		l.Write(own(l, file))
	}
	apply := func(l *farm.Director, flags ...string) {
		l.Try(append([]string{"apply"}, flags...)...)
	}
	// each has the standby load the file and then the active director, unless the standby refuses it.
	each := func(load func(l *farm.Director)) func(string) {
		return func(file string) {
			order := slices.Clone(c.Directors)
			if order[0].HoldsVIP() {
				slices.Reverse(order)
			}
			for _, l := range order {
				before := l.Status().Config.Reloads
				write(l, file)
				load(l)
				lab.Eventually(t, l.Name+" has read its file", func() bool { return !maps.Equal(l.Status().Config.Reloads, before) })
				if l.Status().Config.Error != "" {
					return
				}
			}
		}
	}
	all := func(flags ...string) func(string) {
		return func(file string) { write(c.Directors[0], file); apply(c.Directors[0], append(flags, "--all")...) }
	}
	ways := []struct {
		name string
		load func(file string)
	}{
		{"apply --all --confirm", all("--confirm", "1h")},
		{"apply", each(func(l *farm.Director) { apply(l) })},
		{"SIGHUP", each(func(l *farm.Director) { l.Proc.Signal(syscall.SIGHUP) })},
		{"apply --all", all()},
		{"apply --confirm", each(func(l *farm.Director) { apply(l, "--confirm", "1h") })},
		{"autoreload", each(func(*farm.Director) {})},
	}
	urls := []string{"http://192.168.0.105:80/", "http://192.168.0.105:8080/"}
	reset := func(file string) {
		for _, l := range c.Directors {
			l.Try("confirm")
			write(l, file)
			apply(l, "--force")
		}
		lab.Eventually(t, "both directors would serve", func() bool {
			return !slices.ContainsFunc(c.Directors, func(l *farm.Director) bool {
				s := l.Status()
				return !s.Ready || !slices.Contains([]string{"active", "standby"}, s.Cluster.Groups[0].State) || s.Cluster.Groups[0].Holder == "" ||
					farm.FindReal(s, "web", "192.168.0.101:80").Weight == 0 || farm.FindReal(s, "web", "192.168.0.102:80").Weight == 0
			})
		})
		c.Client.Run("ip", "neigh", "flush", "all")
	}
	c.StartWith(func(i int) string { return own(c.Directors[i], good) })
	r, results := rand.New(rand.NewPCG(valueSeed(), 49)), map[string]int{}
	for round := range *valueRounds {
		file, key, what := mutate(r, good)
		way, before := ways[round%len(ways)], good
		if slices.Contains(onlyWithTraffic, key) {
			way = ways[0]
		}
		if way.name == "autoreload" {
			on := strings.NewReplacer("autoreload = false", "autoreload = true")
			file, before = on.Replace(file)+"\n", on.Replace(good)
		}
		reset(before)
		// The kernel still has the half-open connections of a wrong forward, and would send the same ports that way.
		c.Client.SetSysctl("net.ipv4.ip_local_port_range", fmt.Sprintf("%d %d", 10000+round%100*500, 10499+round%100*500))
		var loads []*lab.Load
		for _, url := range urls {
			loads = append(loads, c.Client.Load(url, lab.Every(200*time.Millisecond)))
		}
		time.Sleep(time.Second)
		logged := []int{len(c.Directors[0].Proc.Output()), len(c.Directors[1].Proc.Output())}
		said := func(words string) bool {
			return strings.Contains(c.Directors[0].Proc.Output()[logged[0]:]+c.Directors[1].Proc.Output()[logged[1]:], words)
		}
		way.load(file)
		result := "loaded"
		if i := slices.IndexFunc(c.Directors, func(l *farm.Director) bool { return l.Status().Config.Error != "" }); i >= 0 {
			result = "refused"
			if l := c.Directors[i]; round%4 == 0 {
				result = "refused, and restarted"
				l.Proc.Signal(syscall.SIGUSR2)
				_ = l.Proc.Wait(scenario.SettleLimit)
				l.Start(own(l, file))
				logged[i] = 0
			}
		}
		time.Sleep(4 * time.Second)
		switch {
		case result != "loaded":
		case said("had clients just now"):
			result = "named"
		case slices.Contains(onlyWithTraffic, key):
			result = "trial ended"
			lab.Within(t, time.Minute, what+": the trial ends by itself", func() bool { return said("the unconfirmed configuration failed") })
			// The kernel may keep the route of the wrong method until the director renews it. That is no fault of the next file.
			rolledBack := time.Now()
			lab.Within(t, 20*time.Second, what+": both real servers answer again", func() bool {
				return loads[0].Since(rolledBack, "web1") > 0 && loads[0].Since(rolledBack, "web2") > 0
			})
		}
		for i, load := range loads {
			if report := load.Stop(); len(report.Failed) > 0 && result != "named" && result != "trial ended" {
				t.Errorf("round %d, %s by %s: %s, and %s has %v", round, what, way.name, result, urls[i], report)
			}
		}
		t.Logf("round %d, %s by %s: %s", round, what, way.name, result)
		results[result]++
	}
	if t.Log(results); results["loaded"] == 0 || results["refused"] == 0 {
		t.Error("this tests too little")
	}
}
