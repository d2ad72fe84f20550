package orchestrator

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// maxFile limits the settings, a token and the certificates of ca.
const maxFile = 1 << 20

// settings are the lines NAME=VALUE of a file. docs/discovery.md describes them.
type settings struct {
	source   string
	interval time.Duration

	api                          *url.URL
	socket, ca, token, tokenFile string

	label, service, namespace, tag, network, protocol, region, group string
	port                                                             int
	host                                                             netip.Addr
}

func readSettings(path string, warn func(text string)) (settings, error) {
	f, err := safefile.ReadFile(path, safefile.ReadOptions{Limit: maxFile, Trusted: &safefile.Writers{{Kind: safefile.User, ID: os.Geteuid()}}})
	if err != nil {
		return settings{}, err
	}
	text, err := escape.Text(f.Data)
	if err != nil {
		return settings{}, fmt.Errorf("%s: %w", path, err)
	}
	return parseSettings(path, string(text), warn)
}

// line is the line of a setting.
type line struct {
	number int
	value  string
}

// parseSettings reads the text of a file. Of several lines with the same name, the last one counts.
// It calls warn for each line that has no effect.
func parseSettings(path, text string, warn func(text string)) (settings, error) {
	warnAt := func(l line, text string) { warn(fmt.Sprintf("%s:%d: %s", path, l.number, text)) }
	s := settings{interval: 2 * time.Second, socket: "/run/docker.sock"}
	setters, lines := s.setters(), map[string]line{}
	for i, text := range strings.Split(text, "\n") {
		if text = strings.TrimSpace(text); text == "" || text[0] == '#' || text[0] == ';' {
			continue
		}
		name, value, ok := strings.Cut(strings.TrimPrefix(text, "export "), "=")
		name = strings.ToLower(strings.TrimSpace(name))
		switch {
		case !ok: // the line isn't quoted: it may be a part of a token
			return s, fmt.Errorf("%s:%d: this line has no =; write NAME=VALUE, or begin a comment with #", path, i+1)
		case setters[name] == nil:
			return s, fmt.Errorf("%s:%d: unknown setting %.24q; there are %s", path, i+1, name, namesOf(setters))
		}
		l := line{i + 1, bareValue(value)}
		if before := lines[name]; before.value != "" && before.value != l.value {
			warnAt(before, fmt.Sprintf("%s is set again in line %d, so this line has no effect", name, l.number))
		}
		lines[name] = l
	}
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		if l := lines[name]; l.value != "" {
			if err := setters[name](l.value); err != nil {
				return s, fmt.Errorf("%s:%d: %s: %w", path, l.number, name, err)
			}
		}
	}
	if s.source == "" {
		return s, fmt.Errorf("%s: a line source=… is missing; write one of %s", path, namesOf(sources))
	}
	for _, name := range sources[s.source].needs {
		if lines[name].value == "" {
			return s, fmt.Errorf("%s: source=%s needs a line %s=…", path, s.source, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(onlyFor)) {
		if l := lines[name]; l.value != "" && !slices.Contains(onlyFor[name], s.source) {
			return s, fmt.Errorf("%s:%d: %s is only for %s; leave it out", path, l.number, name, strings.Join(onlyFor[name], ", "))
		}
	}
	if s.token != "" && s.tokenFile != "" {
		return s, fmt.Errorf("%s:%d: token and token_file are both set; remove one of the two", path, lines["token_file"].number)
	}
	s.completeAPI()
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		if why := s.whyUnused(name); why != "" && lines[name].value != "" {
			warnAt(lines[name], name+" is only for "+why+", so this line has no effect")
		}
	}
	if !slices.Contains(withAPI, s.source) { // Docker's socket gets no token
		s.api, s.token, s.tokenFile = nil, "", ""
	}
	return s, nil
}

// completeAPI chooses the scheme if api has none. Credentials go out unencrypted only if the file says http://.
func (s *settings) completeAPI() {
	if s.api == nil || s.api.Scheme != "" {
		return
	}
	s.api.Scheme = "http"
	if s.token != "" || s.tokenFile != "" || s.ca != "" || s.api.User != nil {
		s.api.Scheme = "https"
	}
}

// whyUnused returns what a setting needs to have an effect, or "" if it has one.
func (s *settings) whyUnused(name string) string {
	switch users := usedBy[name]; {
	case users != nil && !slices.Contains(users, s.source):
		return strings.Join(users, ", ")
	case name == "ca" && s.api.Scheme != "https":
		return "an api with https://"
	case name == "network" && s.host.IsValid():
		return "docker without host"
	case name == "protocol" && s.source == "docker" && !s.host.IsValid():
		return "docker with host, swarm, kubernetes"
	}
	return ""
}

var withAPI = []string{"nomad", "marathon", "kubernetes"}

// usedBy names the sources that read a setting. Unlike those of onlyFor, it causes only a warning with another source.
var usedBy = map[string][]string{
	"api": withAPI, "ca": withAPI, "token": withAPI, "token_file": withAPI,
	"label":   {"docker", "swarm", "marathon"},
	"service": {"nomad", "kubernetes"},
	"port":    {"docker", "swarm", "kubernetes", "aws"},
	"socket":  {"docker", "swarm"},
	"host":    {"docker"},
	"region":  {"aws"},
	"group":   {"aws"},
}

// onlyFor names the sources of the settings that narrow a list. Another source would list too much.
var onlyFor = map[string][]string{
	"network":   {"docker"},
	"tag":       {"nomad"},
	"namespace": {"nomad", "kubernetes"},
	"protocol":  {"docker", "swarm", "kubernetes"},
}

func namesOf[V any](m map[string]V) string { return strings.Join(slices.Sorted(maps.Keys(m)), ", ") }

// bareValue removes spaces, quotes and a comment around a value.
func bareValue(text string) string {
	value := strings.TrimSpace(text)
	for _, quotes := range [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"„", "“"}, {"‘", "’"}} {
		if rest, ok := strings.CutPrefix(value, quotes[0]); ok {
			inner, after, closed := strings.Cut(rest, quotes[1])
			if after = strings.TrimSpace(after); closed && (after == "" || after[0] == '#') {
				return inner
			}
		}
	}
	afterSpace := false
	for i, c := range text {
		if c == '#' && afterSpace {
			return strings.TrimSpace(text[:i])
		}
		afterSpace = unicode.IsSpace(c)
	}
	return value
}

// setters returns for each setting the function that checks and stores its value.
func (s *settings) setters() map[string]func(string) error {
	text := func(to *string) func(string) error {
		return func(v string) error { *to = v; return nil }
	}
	oneOf := func(to *string, words ...string) func(string) error {
		return func(v string) error {
			*to = strings.ToLower(v)
			return check(slices.Contains(words, *to), v, "one of "+strings.Join(words, ", "))
		}
	}
	awsName := func(to *string) func(string) error {
		return func(v string) error { // the program aws would take these as an option, or read a file
			*to = v
			return check(v[0] != '-' && !strings.Contains(v, "://"), v, "a name")
		}
	}
	return map[string]func(string) error{
		"source": oneOf(&s.source, slices.Sorted(maps.Keys(sources))...), "protocol": oneOf(&s.protocol, "tcp", "udp", "sctp"),
		"region": awsName(&s.region), "group": awsName(&s.group),
		"socket": text(&s.socket), "ca": text(&s.ca), "token": text(&s.token), "token_file": text(&s.tokenFile),
		"label": text(&s.label), "service": text(&s.service), "namespace": text(&s.namespace),
		"tag": text(&s.tag), "network": text(&s.network),
		"api": s.setAPI, "interval": s.setInterval,
		"port": func(v string) error {
			s.port, _ = strconv.Atoi(v)
			return check(s.port >= 1 && s.port <= 65535, v, "a number from 1 to 65535")
		},
		"host": func(v string) error {
			s.host, _ = netip.ParseAddr(strings.Trim(v, "[]"))
			return check(s.host.IsValid() && !s.host.IsUnspecified(), v, "the IP address of a machine")
		},
	}
}

func check(ok bool, value, want string) error {
	if ok {
		return nil
	}
	return fmt.Errorf("%.64q is not %s", value, want)
}

func (s *settings) setAPI(v string) (err error) {
	if !strings.Contains(v, "://") && v[0] != '-' {
		v = "//" + v // completeAPI chooses the scheme
	}
	if s.api, err = url.Parse(v); err != nil || s.api.Host == "" || !slices.Contains([]string{"", "http", "https"}, s.api.Scheme) {
		return errors.New("not a URL; write it like http://127.0.0.1:4646") // it may have a password
	}
	return nil
}

// setInterval takes seconds, or a number with a unit.
func (s *settings) setInterval(v string) error {
	number := strings.TrimRightFunc(v, unicode.IsLetter)
	units := map[string]time.Duration{
		"ms": time.Millisecond, "s": time.Second, "sec": time.Second, "m": time.Minute, "min": time.Minute, "h": time.Hour, "d": 24 * time.Hour,
	}
	unit := units[cmp.Or(strings.ToLower(v[len(number):]), "s")]
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	s.interval = max(time.Duration(n*float64(unit)), 10*time.Millisecond)
	return check(err == nil && unit > 0 && n >= 0 && n < 1e5, v, "a number of seconds, such as 2 or 0.5")
}
