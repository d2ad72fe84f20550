package ldirectord

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// builder writes the document of one or more files.
type builder struct {
	opts    convert.Options
	doc     *emit.Document
	secrets []convert.Secret
	plans   []*checkChoice
	files   []*parsed
	names   map[string]bool
	places  map[*emit.Table]convert.Position
	common  checkChoice // the most common times of the checks

	hostNames hostNames
}

func (b *builder) director(p *parsed) {
	if p.loading { // the exceptions are in config.Traits
		t, auto := b.doc.Table("director"), p.global("autoreload")
		t.Set("autoreload", auto != nil && auto.text == "yes")
		t.Set("clean_stop", p.cleansUp(new(virtual)) || slices.ContainsFunc(p.virtuals, p.cleansUp))
		return
	}
	if p.global("cleanstop") == nil { // ldirectord's default is yes
		b.once(p, "director", "clean_stop", true, &item{name: "cleanstop"})
	}
	for _, i := range p.globals {
		if key := map[string]string{"autoreload": "autoreload", "cleanstop": "clean_stop"}[i.name]; key != "" && !i.bad {
			b.once(p, "director", key, i.text == "yes", i)
		}
	}
	for _, v := range p.virtuals {
		if i := v.own("cleanstop"); i != nil {
			b.once(p, "director", "clean_stop", i.text == "yes", i)
		}
	}
}

// once sets a key in a table that all files share. The first value wins.
func (b *builder) once(p *parsed, table, key string, value any, i *item) {
	t := b.doc.Table(table)
	if was := t.Get(key); was == nil {
		b.places[t] = p.at(i.line)
		put(t, key, value, i)
	} else if fmt.Sprint(was.Value()) != fmt.Sprint(value) {
		p.noteDropped(i.line, "%s: ipvsd has one value for all virtual services|; the output has %s = %v|; it uses %[3]v", i.name, key, was.Value())
	}
}

// mostCommonTimes finds the most common times of the checks, for [check]. If
// nothing is checked, the times of the file are kept for later.
func (b *builder) mostCommonTimes() {
	plans := slices.DeleteFunc(slices.Clone(b.plans), func(pl *checkChoice) bool { return !pl.kind.Checked() })
	if len(plans) == 0 {
		plans = b.plans
	}
	if len(plans) == 0 {
		for _, p := range b.files {
			pl := &checkChoice{parsed: p, v: new(virtual), kind: checker.On}
			pl.times("on")
			plans = append(plans, pl)
		}
	}
	var intervals, timeouts []time.Duration
	var falls []int64
	for _, pl := range plans {
		intervals, timeouts, falls = append(intervals, pl.interval), append(timeouts, pl.timeout), append(falls, pl.fall)
	}
	b.common.interval, b.common.timeout, b.common.fall = mostCommon(intervals), mostCommon(timeouts), mostCommon(falls)
}

// mostCommon returns the most common value of a list, or the first of several.
func mostCommon[T comparable](list []T) (most T) {
	count := make(map[T]int)
	for _, v := range list {
		count[v]++
	}
	for _, v := range list {
		if count[v] > count[most] {
			most = v
		}
	}
	return most
}

// checkDefaults writes [check]. The times keep the order of the file, so that the
// comments stay in order.
func (b *builder) checkDefaults(p *parsed) {
	t := b.doc.Table("check")
	interval := p.global("checkinterval")
	timeout := timeoutItem(b.common.timeout, p.global("checktimeout"), p.global("negotiatetimeout"))
	if interval != nil || p.global("checktimeout") != nil || slices.ContainsFunc(b.plans, func(pl *checkChoice) bool { return pl.kind.Checked() }) {
		if timeout != nil && interval != nil && timeout.line < interval.line {
			put(t, "timeout", b.common.timeout, timeout)
		}
		put(t, "interval", b.common.interval, interval)
		put(t, "timeout", b.common.timeout, timeout)
		if b.common.fall != 1 {
			put(t, "fall", b.common.fall, p.global("failurecount"))
		}
	}
	http := func(pl *checkChoice) bool { return pl.kind == checker.HTTP || pl.kind == checker.HTTPS }
	if t.Get("follow_redirects") == nil && slices.ContainsFunc(b.plans, http) {
		t.Set("follow_redirects", true).Note("as ldirectord does, but redirects to other hosts aren't followed")
	}
}

// put sets a key and moves the comments of the original directive to it.
func put(t *emit.Table, key string, value any, from *item) *emit.Key {
	if from == nil {
		return t.Set(key, value)
	}
	return t.Move(&from.Comments, key, value)
}

// trimmed removes empty lines at the start and the end.
func trimmed(lines []string) []string {
	for len(lines) > 0 && strings.TrimSpace(lines[0]) == "" {
		lines = lines[1:]
	}
	for len(lines) > 0 && strings.TrimSpace(lines[len(lines)-1]) == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}
