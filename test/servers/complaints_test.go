//go:build servers

package servers

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// goodChecks is the number of checks whose complaints are counted.
const goodChecks = 20

// complaint matches a line of a server's log that reports more than an ordinary connection.
var complaint = regexp.MustCompile(`(?im)^.*(error|warn|fatal|fail|reset|broken|abort|unexpected|premature|denied|could not|lost).*$`)

// compareComplaints wants no more complaints about a good check than ldirectord causes, and none if ldirectord lacks the check.
func (h *host) compareComplaints(t *testing.T, good []try) {
	for _, tt := range slices.Concat(good, connectsTo(good)) {
		var ours, theirs []string
		for range 3 { // a server may write a line so late that it counts for the next check
			ours = h.complaintsAbout(0, func() { h.repeat(t, tt) })
			if section := ldirectordCheck(tt); len(ours) > 0 && section != "" {
				theirs = h.complaintsAbout(len(ours), func() { h.repeatLdirectord(t, tt.port, section) })
			}
			if len(ours) <= len(theirs)+tt.refusals*goodChecks {
				break
			}
		}
		if want := len(theirs) + tt.refusals*goodChecks; len(ours) > want {
			t.Errorf("%s: got %d complaints, want at most %d:\n%s", tt.name, len(ours), want, strings.Join(ours[:min(3, len(ours))], "\n"))
		} else if len(ours) > 0 {
			t.Logf("%s: %d complaints, and %d with ldirectord: %s", tt.name, len(ours), len(theirs), ours[0])
		}
	}
}

// connectsTo returns a connect check for each TCP port.
func connectsTo(good []try) []try {
	byPort := map[string]try{}
	for _, tt := range good {
		if !tt.spec.Datagrams() {
			byPort[tt.port] = try{name: "connect to " + tt.port, port: tt.port, spec: checker.Spec{Type: checker.Connect}}
		}
	}
	return slices.Collect(maps.Values(byPort))
}

func (h *host) repeat(t *testing.T, tt try) {
	const clients = 4 // some servers pause in each connection
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			for range goodChecks / clients {
				if r, transcript := h.once(tt, tt.addresses()[0], startTime); !r.OK {
					t.Errorf("%s: got %q, want a good check\n%s", tt.name, r.Reason, transcript)
				}
			}
		})
	}
	all.Wait()
}

// complaintsAbout returns the complaints that the servers log while checks runs, and until their logs rest.
// It waits a while for the expected number, because ldirectord ends before the server has handled its connections.
func (h *host) complaintsAbout(expected int, checks func()) (lines []string) {
	before := h.logs()
	checks()
	until := time.Now().Add(startTime)
	for earlier := before; ; time.Sleep(100 * time.Millisecond) {
		now := h.logs()
		lines = nil
		for path, text := range now {
			lines = append(lines, complaint.FindAllString(strings.TrimPrefix(text, before[path]), -1)...)
		}
		complete := len(lines) >= expected && maps.Equal(earlier, now)
		if complete || time.Now().After(until) {
			return lines
		}
		earlier = now
	}
}

// logs returns the text of each log by its path.
func (h *host) logs() map[string]string {
	texts := map[string]string{}
	for _, pattern := range []string{"*.output", "*.log", "run/*.log", "log/*"} {
		paths, _ := filepath.Glob(filepath.Join(h.dir, pattern))
		for _, path := range paths {
			if text, _ := os.ReadFile(path); len(text) > 0 {
				texts[path] = string(text)
			}
		}
	}
	return texts
}

// ldirectordCheck returns the lines of an ldirectord.cf for the same check. It has only the checks of which a server complains.
func ldirectordCheck(tt try) string {
	switch s := tt.spec; {
	case s.Type == checker.Connect:
		return "checktype=connect"
	case s == checker.Spec{Type: checker.IMAP}, s == checker.Spec{Type: checker.POP}:
		return "checktype=negotiate\n\tservice=" + string(s.Type)
	}
	return ""
}

// onlyChecks replaces the main program of ldirectord, so that it needs no IPVS and doesn't pause between its checks.
const onlyChecks = `
$CONFIG = $ARGV[0];
read_config();
ld_setup();
require Net::IMAP::Simple;
*Net::IMAP::Simple::_port = sub { $VIRTUAL[0]{port} }; # it ignores the port that ldirectord passes
my $good = 0;
*service_set = sub { $good++ if $_[2] eq "up" };
_check_real($VIRTUAL[0], $VIRTUAL[0]{real}[0]) for 1 .. $ARGV[1];
exit($good == $ARGV[1] ? 0 : 1);
`

func (h *host) repeatLdirectord(t *testing.T, port, check string) {
	source, err := os.ReadFile("/usr/sbin/ldirectord")
	must(t, err)
	head, tail, found := strings.Cut(string(source), "\nld_init();\n")
	if !found {
		t.Fatal("/usr/sbin/ldirectord is not Debian's")
	}
	file := fmt.Sprintf("virtual=127.0.0.1:%d\n\treal=127.0.0.1:%[1]d gate\n\tprotocol=tcp\n\t%s\n", h.ports[port], check)
	cmd := h.command("", "perl", "-", h.file("ldirectord.cf", file), strconv.Itoa(goodChecks))
	cmd.Env = append(cmd.Env, "PERLIO=perlio") // otherwise it executes itself again
	cmd.Stdin = strings.NewReader(head + onlyChecks + tail)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ldirectord with %s: got %v, want good checks\n%s", check, err, out)
	}
}
