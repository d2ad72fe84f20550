package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// RealChange adds, changes or removes a real server of a running configuration.
type RealChange struct {
	Service table.ServiceKey
	Addr    netip.AddrPort // port 0: that of the virtual service
	Remove  bool
	Weight  uint32
	Tier    int // 0: as it is, or 1 for a new real server
	Origin  Origin
}

// Refusal is a change that is not possible.
type Refusal struct {
	RealChange
	Reason string // what is wrong and what would be correct
}

// FromFile returns the configuration as it is in the file, without the changes
// of WithReals.
func (c *Config) FromFile() *Config {
	return cmp.Or(c.file, c)
}

// WithReals returns the configuration with changed real servers. A new real
// server gets the settings of its virtual service, as a [[virtual.real]] that has
// only address, weight and tier. c stays as it is.
func (c *Config) WithReals(changes []RealChange) (*Config, []Refusal) {
	out := *c
	out.file = c.FromFile()
	out.Virtuals = slices.Clone(c.Virtuals)
	byService := map[table.ServiceKey][]RealChange{}
	for _, ch := range changes {
		byService[ch.Service] = append(byService[ch.Service], ch)
	}
	var refused []Refusal
	viaVIP := len(c.CheckServices) > 0
	for i := range out.Virtuals {
		v := &out.Virtuals[i]
		key := v.Service.ServiceKey
		if len(byService[key]) == 0 {
			continue
		}
		refused = append(refused, out.change(v, byService[key])...)
		delete(byService, key)
		viaVIP = viaVIP || slices.ContainsFunc(v.Reals, func(r Real) bool {
			return r.AnyCheck(func(s checker.Spec) bool { return s.Via.IsValid() })
		})
	}
	for key, list := range byService {
		for _, ch := range list {
			refused = append(refused, Refusal{ch, fmt.Sprintf("%s is not a virtual service in the configuration", key)})
		}
	}
	if viaVIP { // checkServices writes the marks into the checks
		for i := range out.Virtuals {
			reals := slices.Clone(out.Virtuals[i].Reals)
			for j := range reals {
				reals[j].Check, reals[j].Further = new(*reals[j].Check), slices.Clone(reals[j].Further)
			}
			out.Virtuals[i].Reals = reals
		}
		out.CheckServices = checkServices(&out)
	}
	return &out, refused
}

func (c *Config) change(v *Virtual, changes []RealChange) []Refusal {
	var refused []Refusal
	r := newDiagnostics("", nil)
	reader := &realReader{
		diagnostics: r, service: v.Service, checks: &checkReader{r, v, nil, c.Director.InheritCapabilities},
		shared: v.checks, method: v.method, lines: map[netip.AddrPort]int{},
	}
	v.Reals = slices.Clone(v.Reals)
	index := make(map[netip.AddrPort]int, len(v.Reals)+len(changes))
	for i, r := range v.Reals {
		index[r.Addr] = i
	}
	removed := map[netip.AddrPort]bool{}
	percent := slices.ContainsFunc(v.Reals, func(r Real) bool { return r.Percent })
	for _, ch := range changes {
		addr := ch.Addr
		if addr.Port() == 0 {
			addr = netip.AddrPortFrom(addr.Addr(), v.Service.Addr.Port())
		}
		i, known := index[addr]
		switch {
		case ch.Remove && !known:
			refused = append(refused, Refusal{ch, fmt.Sprintf("%s is not a real server of %s", addr, v.Name)})
		case ch.Remove:
			removed[addr] = true
		case known:
			r := &v.Reals[i]
			r.Weight, r.Origin = ch.Weight, ch.Origin
			if ch.Tier > 0 {
				r.Tier = ch.Tier
			}
			delete(removed, addr)
		case v.Fallback != nil && v.Fallback.Addr == addr:
			refused = append(refused, Refusal{ch, fmt.Sprintf(
				"%s is the fallback of %s; to make it a real server too, add it to the configuration file", addr, v.Name)})
		case c.syncs() && table.FamilyOf(addr.Addr()) != v.Service.Family:
			refused = append(refused, Refusal{ch, fmt.Sprintf("%s is not %s like virtual service %s, "+
				"and %s", addr.Addr(), v.Service.Family, v.Name, otherFamilySynced)})
		case len(v.checks) == 0: // a program has made it, not the loader
			refused = append(refused, Refusal{ch, fmt.Sprintf("%s has no check for new real servers", v.Name)})
		case percent:
			refused = append(refused, Refusal{ch, fmt.Sprintf("the weights of %s are percentages, which add up to 100%%; "+
				"add %s to the configuration file", v.Name, addr)})
		default:
			real, problem := reader.added(v.Line, ch)
			if problem != "" {
				refused = append(refused, Refusal{ch, problem})
				continue
			}
			index[real.Addr] = len(v.Reals)
			v.Reals = append(v.Reals, real)
		}
	}
	if len(removed) > 0 {
		v.Reals = slices.DeleteFunc(v.Reals, func(r Real) bool { return removed[r.Addr] })
	}
	return refused
}

// added returns a new real server, or what is wrong with it.
func (b *realReader) added(line int, ch RealChange) (Real, string) {
	address := RealText(ch.Addr)
	raw := &rawReal{
		inFile:  inFile{&position{line: line}},
		Address: &address,
		Weight:  &weight{n: int(ch.Weight)},
		Tier:    new(max(ch.Tier, 1)),
	}
	b.problems = nil
	real, _ := b.real(raw)
	real.Origin = ch.Origin
	var problems []string
	for _, p := range b.problems {
		problems = append(problems, p.TextFor("address"))
	}
	return real, strings.Join(problems, "; ")
}
