package monitoring

import (
	"io"
	"mime/quotedprintable"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// kernelWords are the kernel's terms for a virtual service with a firewall mark. Only steps for ipvsadm use them.
var (
	kernelWords = regexp.MustCompile(`.*(fwmark.118|\.10[12]:0\b).*`)
	ipvsadmStep = regexp.MustCompile(`-[aAdDeE] -f 118( -r \S+)?`)
)

// TestPeopleReadPortsOfMark: a service without a name goes by its VIP and ports. Programs still get the mark.
func TestPeopleReadPortsOfMark(t *testing.T) {
	const ports, real = farm.VIP4 + ":80,8000-8010/tcp", "192.168.0.101"
	f, webs := farm.NewDR(t, 2)
	box := newMailbox(t, f.Client, ":25")
	file := `[email]
to = ["ops@example.org"]
smtp = "` + f.Client.Addr("4").String() + `:25"
[hooks]
real_down = ["/bin/sh", "-c", "env >` + f.Path("hook") + `"]
[[virtual]]
address = "` + farm.VIP4 + `:80,8000-8010"
fwmark = 118
persistence = "1m"
check.interval = "1s"
real = ["192.168.0.101", "192.168.0.102"]
`
	f.StartReady(file)
	texts := map[string]string{}
	run := func(args ...string) { texts[strings.Join(args, " ")], _ = f.Try(args...) }
	if _, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second); err != nil {
		t.Fatal(err)
	}
	run("explain", "--client", f.Client.Addr("4").String())
	run("disable", "--virtual", ports, real)
	run("explain", real)
	run("enable", real)
	f.Write(strings.Replace(file, "check.interval", "check.type = \"http\"\ncheck.interval", 1))
	run("plan", "-c", f.Config())
	run("apply")

	webs[0].Close()
	webs[1].Close()
	f.Await("no server serves", func(s status.Status) bool { return !s.Virtuals[0].Serving })
	lab.Eventually(t, "the mail has arrived", func() bool { return len(box.got()) > 0 })
	run("status")
	run("status", "--filter", ":80,8000")
	run("explain", farm.VIP4+":8005")
	run("explain")
	mail, _ := io.ReadAll(quotedprintable.NewReader(strings.NewReader(box.got()[0]))) // a damaged text fails below
	texts["the mail"], texts["the log"] = string(mail), f.Proc.Output()
	for name, text := range texts {
		if !strings.Contains(text, ports) {
			t.Errorf("%s lacks %s:\n%s", name, ports, text)
		}
		for _, line := range kernelWords.FindAllString(ipvsadmStep.ReplaceAllString(text, ""), -1) {
			t.Errorf("%s has the kernel's words: %s", name, line)
		}
	}

	variables, _ := os.ReadFile(f.Path("hook")) // a missing file fails below
	scenario.Says(t, string(variables), "IPVSD_PORTS="+farm.VIP4+":80/tcp "+farm.VIP4+":8000-8010/tcp\n",
		"IPVSD_VIRTUAL=fwmark-118/ipv4\n", "IPVSD_VIRTUAL_ADDRESS=118\n", "IPVSD_PROTOCOL=fwmark\n", ":0\n")
	json, _ := f.Try("status", "--json")
	scenario.Says(t, strings.ReplaceAll(json, " ", ""), `"service":"fwmark118/ipv4"`,
		`"virtual":"fwmark-118/ipv4"`, `"address":"`+real+`:0"`, `"`+farm.VIP4+`:8000-8010/tcp"`)
}
