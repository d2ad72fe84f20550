package config

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/checker"
)

// header formats a table's header as it is written in the file.
func header(path string) string {
	switch {
	case path == "":
		return "the top of the file"
	case path == "pool.real", slices.ContainsFunc(fileKeys(), func(k Key) bool { return k.Table == path && k.List }):
		return "[[" + path + "]]"
	}
	return "[" + path + "]"
}

// misplaced has keys that users look for in a table, although another key or
// table has this setting. The map key is the dotted path.
var misplaced = map[string]string{
	"virtual.port":           `the port belongs to the address: address = "192.0.2.10:80"`,
	"virtual.ports":          `ports belong to the address: address = "192.0.2.10:80,443"`,
	"virtual.fallback.port":  `the port belongs to the address: address = "127.0.0.1:80"`,
	"virtual.check.protocol": `the check's type sets the protocol: type = "http"`,
	"virtual.check.password": `write the password to a file and set password_file = "/etc/ipvsd/monitor.password"`,
	"virtual.check.passwd":   `write the password to a file and set password_file = "/etc/ipvsd/monitor.password"`,
	"virtual.check.secret":   `write the secret to a file and set secret_file = "/etc/ipvsd/radius.secret"`,
	"check.retries":          `fall is the number of failed checks after which a real server is down: fall = 3`,
	"virtual.check.retries":  `fall is the number of failed checks after which a real server is down: fall = 3`,
	"virtual.fallback.name":  `a fallback has no name; leave it out`,
	"cluster.track.name":     `a tracked condition has no name; leave it out`,
	"cluster.port":           `the port belongs to each address in join and listen, such as "192.0.2.3:7946"`,
	"cluster.interval":       `the profile sets how soon a failed director is detected: profile = "fast"`,
	"cluster.timeout":        `the profile sets how soon a failed director is detected: profile = "fast"`,
	"http.port":              `the port belongs to the address: listen = "127.0.0.1:9117"`,
	"webhook.headers":        `a webhook can't send custom headers; put a token into its URL, or use a program in [hooks]`,
	"pool.check":             `a pool is only a list of real servers; write the check in each [[virtual]], or in [check]`,
	"vip.gateway":            `a gateway belongs to a route: routes = ["default via 192.0.2.1"]`,
	"vip.netmask":            `the netmask belongs to the address: address = "192.0.2.10/24"`,
	"virtual.gateway":        `a gateway belongs to a route, such as routes = ["default via 192.0.2.1"] in [[vip]]`,
	"virtual.real.gateway":   `a real server's gateway is set on that machine; leave it out`,

	// Keywords of keepalived and heartbeat.
	"cluster.state":             `the directors elect the active one; set priority, the highest wins`,
	"cluster.nopreempt":         `this is the default; for the opposite write preempt = true`,
	"cluster.auto_failback":     `heartbeat's auto_failback is called preempt here`,
	"cluster.advert_int":        `the profile sets how soon a failed director is detected: profile = "fast"`,
	"cluster.deadtime":          `the profile sets how soon a failed director is detected: profile = "fast"`,
	"cluster.keepalive":         `the profile sets how soon a failed director is detected: profile = "fast"`,
	"cluster.unicast_peer":      `keepalived's unicast_peer is called join here`,
	"cluster.node":              `list the addresses of the other directors in join`,
	"cluster.peers":             `list the addresses of the other directors in join`,
	"cluster.auth_pass":         `the directors share a cluster key: key_file = "/etc/ipvsd/cluster.key"`,
	"cluster.key":               `write the cluster key to a file and set key_file = "/etc/ipvsd/cluster.key"`,
	"cluster.virtual_ipaddress": `the addresses of all [[virtual]] and [[vip]] tables are the VIPs; write it there`,
	"cluster.vip":               `the address of each [[virtual]] is already a VIP; write a [[vip]] for other VIPs`,
	"cluster.ping":              `the hosts to ping when the directors lose contact are called witnesses here`,
	"cluster.notify_master":     `keepalived's notify_master is called "active" in [cluster.hooks]`,
	"cluster.notify_backup":     `keepalived's notify_backup is called "standby" in [cluster.hooks]`,
	"cluster.notify_fault":      `keepalived's notify_fault is called "fault" in [cluster.hooks]`,
	"cluster.track_interface":   `write a [[cluster.track]] with interface = "eth1"`,
	"cluster.track_script":      `write a [[cluster.track]] with command = "/usr/local/bin/check"`,
	"cluster.track.script":      `keepalived's script is called command here`,
	"cluster.track.type":        `write one of the keys interface, gateway, command, process, check, file and fewer_reals instead`,
	"email.server":              `write smtp = "mail.example.org:25"`,
	"email.port":                `the port belongs to the server: smtp = "mail.example.org:25"`,
	"email.password":            `write the password to a file and set password_file = "/etc/ipvsd/mail.password"`,
	"virtual.hooks.reload":      `a reload concerns the whole file; write it in [hooks]`,
	"hooks.active":              `programs to run when the director's role changes are in [cluster.hooks]`,
	"hooks.standby":             `programs to run when the director's role changes are in [cluster.hooks]`,
	"hooks.fault":               `programs to run when the director's role changes are in [cluster.hooks]`,
	"group.virtual":             `list the group's VIPs in vips`,
	"group.preempt":             `it is the same for all groups: preempt in [cluster]`,
	"group.preempt_delay":       `it is the same for all groups: preempt_delay in [cluster]`,

	"check.retry":              retryInCheck,
	"virtual.check.retry":      retryInCheck,
	"virtual.real.check.retry": retryInCheck,
}

// retryInCheck is for a word that keepalived uses for something else.
const retryInCheck = `to repeat a failed check, write fall = 3; retry = true is for clients, and belongs in [[virtual]]`

// ldirectord maps each of ldirectord's keywords to the ipvsd key, or to advice.
var ldirectord = map[string]string{
	"checktype":        "type in [virtual.check]",
	"service":          "type in [virtual.check]",
	"checkinterval":    "interval in [check] or [virtual.check]",
	"checktimeout":     "timeout in [check] or [virtual.check]",
	"negotiatetimeout": "timeout in [check] or [virtual.check]",
	"failurecount":     "fall in [check] or [virtual.check]",
	"checkcount":       "fall in [check] or [virtual.check]",
	"checkport":        "port in [virtual.check]",
	"checkcommand":     "command in [virtual.check]",
	"httpmethod":       "method in [virtual.check]",
	"persistent":       "persistence in [[virtual]]",
	"netmask":          "persistence_netmask in [[virtual]]",
	"ops":              "one_packet in [[virtual]]",
	"schedflags":       "scheduler_flags in [[virtual]]",
	"cleanstop":        "clean_stop in [director]",
	"servicename":      "name in [[virtual]]",
	"callback":         "reload in [hooks]",
	"fallbackcommand":  "virtual_down and virtual_up in [hooks] or [virtual.hooks]",
	"emailalert":       "to in [email], or email in [[virtual]]",
	"emailalertfrom":   "from in [email]",
	"emailalertfreq":   "repeat in [email]",
	"emailalertstatus": "only in [email]",
	"virtual6":         "[[virtual]], for both families",
	"real6":            "[[virtual.real]], for both families",
}

// unknownKey describes an unknown key and suggests what was probably meant.
// meant is the key of the same table that it was probably mistaken for, or "".
func unknownKey(path, key string) (problem, meant string) {
	if rest, ok := strings.CutPrefix(path, "pool.real"); ok { // it has the same keys
		problem, meant = unknownKey("virtual.real"+rest, key)
		return strings.ReplaceAll(problem, "[virtual.real", "[pool.real"), meant
	}
	said := fmt.Sprintf("unknown key %q", key)
	if hint, ok := misplaced[join(path, key)]; ok {
		return said + "; " + hint, ""
	}
	var here, elsewhere, far []string // far: in another section
	for _, k := range fileKeys() {
		switch {
		case k.Table == path:
			here = append(here, k.Name)
		case k.Name != key:
		case k.Table == "" && k.Type != "":
			return fmt.Sprintf("%s in %s; move %s above the first table", said, header(path), key), ""
		case k.Table == "":
			return fmt.Sprintf("%s in %s; it is a section of its own, with the header %s", said, header(path), header(key)), ""
		case !related(path, k.Table):
		case strings.Contains(k.Table, ".") && top(k.Table) != top(path):
			far = append(far, header(k.Table))
		default:
			elsewhere = append(elsewhere, header(k.Table))
		}
	}
	if len(elsewhere) == 0 {
		elsewhere = far
	}
	near := Nearest(key, here)
	switch {
	case ldirectord[key] != "":
		return fmt.Sprintf("%s, a keyword of ldirectord; write %s", said, ldirectord[key]), ""
	case near != "" && (len(elsewhere) == 0 || distance(normalizeWord(key), near) == 1):
		return fmt.Sprintf("%s; did you mean %q?", said, near), near
	case len(elsewhere) > 0:
		return fmt.Sprintf("%s in %s; it belongs in %s", said, header(path), strings.Join(elsewhere, " or ")), ""
	}
	return fmt.Sprintf("%s in %s; the keys there are %s", said, header(path), words(here)), ""
}

// neighbors has the tables that are about the same thing as a table, other than those above and below it.
var neighbors = map[string][]string{
	"check": {"virtual"}, "pool": {"virtual"}, "virtual": {"check", "vip"}, "vip": {"cluster", "group"}, "group": {"cluster"},
	"virtual.check": {"virtual.real"}, "virtual.real": {"virtual.check"}, "virtual.hooks": {"hooks"},
}

// related reports whether a key of the table to can be what was meant in the table from. In other tables, the same name
// means something else: the headers of [check] would send a token for [webhook] to all real servers.
func related(from, to string) bool {
	general := []string{"", "director", "ipvs"}
	return slices.Contains(general, from) || slices.Contains(general, to) || slices.Contains(neighbors[from], to) ||
		strings.HasPrefix(from, to+".") || strings.HasPrefix(to, from+".")
}

// checkTypes maps names of other programs to the check types that are probably meant.
var checkTypes = map[string]string{"external-perl": "external", "ssl": "tls", "proxy": "http_proxy"}

// otherScheduler returns the kernel's scheduler for the name that HAProxy, nginx or a manual has for it, or "".
func otherScheduler(name string) string {
	name = strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.TrimPrefix(name, "ip_vs_"))
	if slices.Contains(schedulers, name) {
		return name
	}
	return map[string]string{
		"roundrobin": "rr", "weightedroundrobin": "wrr", "staticrr": "wrr",
		"leastconn": "lc", "leastconnection": "lc", "leastconnections": "lc",
		"weightedleastconn": "wlc", "weightedleastconnection": "wlc", "weightedleastconnections": "wlc",
		"source": "sh", "sourcehash": "sh", "sourcehashing": "sh", "iphash": "sh",
		"destinationhash": "dh", "destinationhashing": "dh", "maglev": "mh", "maglevhashing": "mh",
		"neverqueue": "nq", "failover": "fo", "overflow": "ovf",
	}[name]
}

// unknownCheckType describes an unknown check type and suggests what was
// probably meant.
func unknownCheckType(word string) string {
	if word == "negotiate" { // checktype of ldirectord, where the service setting selects the protocol
		return `check type "negotiate": name the protocol itself, such as type = "http"`
	}
	if word == "http2" || word == "h2" || word == "h2c" {
		return fmt.Sprintf(`unknown check type %q; write type = "http", or "https" for TLS, with http2 = true`, word)
	}
	if known := checkTypes[word]; known != "" {
		return fmt.Sprintf("unknown check type %q; write %q", word, known)
	}
	return fmt.Sprintf("unknown check type %q; %s", word, didYouMean(word, checker.Types()))
}

// top returns the section that a table belongs to.
func top(path string) string {
	section, _, _ := strings.Cut(path, ".")
	return section
}

// words joins words into a phrase: "a, b and c".
func words(list []string) string {
	if len(list) < 2 {
		return strings.Join(list, "")
	}
	return strings.Join(list[:len(list)-1], ", ") + " and " + list[len(list)-1]
}

// didYouMean ends a message about an unknown word. It suggests the nearest
// known word, or lists all of them.
func didYouMean(word string, known []string) string {
	if n := Nearest(word, known); n != "" {
		return fmt.Sprintf("did you mean %q?", n)
	}
	return "write one of " + words(known)
}

// Nearest returns the known word that is most similar to a misspelled one, or
// "" if none is similar enough.
func Nearest(word string, known []string) string {
	if len(word) > 64 {
		return ""
	}
	word = normalizeWord(word)
	best, least := "", max(1, utf8.RuneCountInString(word)/3)+1
	for _, k := range known {
		if d := distance(word, k); d < least {
			best, least = k, d
		}
	}
	return best
}

// normalizeWord removes differences in case and in the kind of hyphen.
func normalizeWord(s string) string {
	return strings.ReplaceAll(strings.ToLower(s), "-", "_")
}

// distance returns the number of letters to add, remove, change or swap with
// their neighbor to get from a to b (optimal string alignment).
func distance(a, b string) int {
	x, y := []rune(a), []rune(normalizeWord(b))
	before, prev, cur := make([]int, len(y)+1), make([]int, len(y)+1), make([]int, len(y)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := 1; i <= len(x); i++ {
		cur[0] = i
		for j := 1; j <= len(y); j++ {
			cost := 1
			if x[i-1] == y[j-1] {
				cost = 0
			}
			cur[j] = min(prev[j]+1, cur[j-1]+1, prev[j-1]+cost)
			if i > 1 && j > 1 && x[i-1] == y[j-2] && x[i-2] == y[j-1] {
				cur[j] = min(cur[j], before[j-2]+1)
			}
		}
		before, prev, cur = prev, cur, before
	}
	return prev[len(y)]
}
