package ldirectord

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// forks reports whether ldirectord checks each virtual service in a process of its own.
func (p *parsed) forks() bool {
	i := p.global("fork")
	return i != nil && i.text == "yes"
}

// checkInterval returns the interval of a section. Without fork=yes, ldirectord ignores the section's own. A shorter one counts
// nevertheless, because it delays no verdict, and farms rely on it with earlier releases.
func (p *parsed) checkInterval(v *virtual) time.Duration {
	general := 10 * time.Second
	if i := p.global("checkinterval"); i != nil {
		general = secondsOf(i.num)
	}
	i := v.own("checkinterval")
	if i == nil {
		return general
	}
	own := secondsOf(i.num)
	if p.forks() || own == general {
		return own
	}
	used := min(own, general)
	p.remark(i.line, "checkinterval: without fork=yes, ldirectord ignores it in a section and checks every %.0f s; "+
		"ipvsd uses the shorter of the two intervals, %.0f s", general.Seconds(), used.Seconds())
	return used
}

// remarkOnOtherTypes warns of the lines that need another checktype, in ldirectord and in ipvsd.
func (pl *checkChoice) remarkOnOtherTypes() {
	if i := pl.v.own("checkcommand"); i != nil && pl.kind != checker.External {
		pl.remark(i.line, "checkcommand: ldirectord ignores it without checktype=external|; it was left out")
	}
	if i := pl.v.own("checkcount"); i != nil && pl.kind != checker.Ping {
		pl.remark(i.line, "checkcount: ldirectord ignores it unless the check is a ping|; it was left out|; did you mean failurecount?")
	}
	if i := pl.v.own("checkport"); i != nil && (pl.kind == checker.Ping || pl.kind == checker.External) {
		pl.remark(i.line, "checkport: ldirectord ignores it in a check of this type|; it was left out")
	}
}

// remarkOnSharedChecks warns of a section whose check ldirectord doesn't run. Without fork=yes, it takes the result of an
// earlier section with the same monitorID, which lacks some of the settings.
func (b *builder) remarkOnSharedChecks(p *parsed) {
	if p.forks() {
		return
	}
	first := map[string]*checkChoice{}
	for _, pl := range b.plans {
		if pl.parsed != p || !pl.kind.Checked() {
			continue
		}
		for _, addr := range slices.SortedFunc(maps.Keys(pl.servers), netip.AddrPort.Compare) {
			id := pl.monitorID(pl.servers[addr])
			if earlier := first[id]; earlier == nil {
				first[id] = pl
			} else if setting := pl.differenceTo(earlier); setting != "" {
				p.remark(pl.v.line, "without fork=yes, ldirectord checks a real server of two sections only once, "+
					"with the %s of the section in line %d; ipvsd runs this section's check, too", setting, earlier.v.line)
			}
		}
	}
}

// differenceTo returns a setting in which two checks with the same monitorID differ, or "".
func (pl *checkChoice) differenceTo(other *checkChoice) string {
	defaults := map[string]string{"httpmethod": "GET"}
	value := func(of *checkChoice, name string) string {
		if i := of.used(name); i != nil {
			return i.text
		}
		return defaults[name]
	}
	for _, name := range []string{"login", "passwd", "database", "secret", "httpmethod"} {
		if value(pl, name) != value(other, name) {
			return name
		}
	}
	if pl.timeout != other.timeout {
		return "timeout"
	}
	return ""
}
