package convert

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Format is a file format that can be imported.
type Format string

const (
	Ldirectord Format = "ldirectord"
	Keepalived Format = "keepalived"
	Heartbeat  Format = "heartbeat" // ha.cf, haresources and authkeys
	Ipvsadm    Format = "ipvsadm"   // the rules of ipvsadm-save
)

// IPVSD is ipvsd's own format, which needs no import.
const IPVSD Format = "ipvsd"

// Formats are all formats that can be imported.
var Formats = []Format{Ldirectord, Keepalived, Heartbeat, Ipvsadm}

// usualNames are the names that the files usually have. They decide if the
// contents do not: Debian's default ldirectord.cf has only comments.
var usualNames = map[string]Format{
	"ldirectord.cf": Ldirectord, "keepalived.conf": Keepalived, "ha.cf": Heartbeat, "haresources": Heartbeat, "authkeys": Heartbeat,
	"ipvsadm.rules": Ipvsadm,
}

// comment matches comment lines. They are ignored, because a comment in one
// format can look like a setting of another.
var comment = Pattern(`^\s*[#!]`)

// ownTable matches the table that every useful ipvsd file has. No other format
// has such brackets.
var ownTable = Pattern(`(?m)^\s*\[\[virtual\]\]`)

// opensBlock matches a line that ends with a brace, which heartbeat's files don't have.
var opensBlock = Pattern(`(?m)^[^#\n]*\{\s*$`)

// strictFirst is the order in which the signatures are tried.
var strictFirst = []Format{Ipvsadm, Ldirectord, Keepalived, Heartbeat}

// signatures match lines that occur in only one format, or that no format before
// it in strictFirst has.
var signatures = map[Format]func() *regexp.Regexp{
	Ldirectord: Pattern(`^\s*(virtual6?|real6?|checktimeout|negotiatetimeout|checkinterval|checktype|quiescent|autoreload|fallback6?|` +
		`failurecount|checkcount|cleanstop|readdquiescent|emailalert\w*|logfile|checkcommand|fallbackcommand|fork|supervised|callback|execute|maintenancedir)\s*=`),
	Ipvsadm: Pattern(`^\s*(\S*ipvsadm\s+-|(-[AEDCaed]|--(add|edit|delete)-serv\w+|--clear|--set)(\s|$))`),
	Keepalived: Pattern(`^\s*((virtual_server(_group)?|vrrp_instance|vrrp_sync_group|vrrp_script|vrrp_track_process|global_defs|` +
		`static_ipaddress|static_routes|real_server|static_rules|linkbeat_use_polling|bfd_instance|net_namespace)\b|include[rwmbac]*\s+\S)`),
	Heartbeat: Pattern(`^\s*(keepalive|deadtime|warntime|initdead|udpport|bcast|mcast|ucast|auto_failback|node|ping|ping_group|` +
		`respawn|apiauth|crm|stonith_host|baud|serial|use_logd|logfacility|debugfile)\s+\S|^\s*auth\s+\d+\s*$|` +
		`^\S+\s+.*(IPaddr2?::|ldirectord::)|^\w[\w.-]*\s+(\S+\s+)*\d+\.\d+\.\d+\.\d+(/|\s|$)`),
}

// Detect returns the format of a file, or "" if it is unknown.
func Detect(f File) Format {
	text := f.Text()
	if ownTable().MatchString(text) {
		return IPVSD
	}
	count := make(map[Format]int)
	for line := range strings.Lines(text) {
		if comment().MatchString(line) {
			continue
		}
		if i := slices.IndexFunc(strictFirst, func(f Format) bool { return signatures[f]().MatchString(line) }); i >= 0 {
			count[strictFirst[i]]++
		}
	}
	if opensBlock().MatchString(text) { // a route in a block looks like a line of haresources
		delete(count, Heartbeat)
	}
	best := usualNames[filepath.Base(f.Name)]
	for _, f := range Formats {
		if count[f] > count[best] {
			best = f
		}
	}
	return best
}
