package scorecard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A table is the part of the scorecard with one kind of farm.
type table struct {
	has    func(setup) bool
	legend string
	format func(score) string
	rivals []string
}

var tables = []table{
	{
		has:    func(s setup) bool { return !s.isCluster() && !s.hasUsers() && !s.traffic.busy },
		legend: "failed requests / requests slower than a second / seconds that a healthy server had no weight",
		format: func(s score) string { return fmt.Sprintf("%.0f/%.0f/%.1f", s.Failed, s.Slow, s.Unweighted) },
		rivals: []string{ldirectord, keepalived},
	},
	{
		has:    func(s setup) bool { return s.traffic.busy },
		legend: "failed new connections / failed requests on open ones / requests slower than a second",
		format: func(s score) string { return fmt.Sprintf("%.0f/%.0f/%.0f", s.Failed, s.Broken, s.Slow) },
		rivals: []string{keepalived},
	},
	{
		has:    setup.hasUsers,
		legend: fmt.Sprintf("failed requests / requests slower than a second / users moved, of %d", userCount),
		format: func(s score) string { return fmt.Sprintf("%.0f/%.0f/%.0f", s.Failed, s.Slow, s.Moved) },
		rivals: []string{ldirectord, keepalived},
	},
	{
		has:    setup.isCluster,
		legend: fmt.Sprintf("failed requests / broken connections, of %d / moves of the VIP", longConnections),
		format: func(s score) string { return fmt.Sprintf("%.0f/%.1f/%.1f", s.Failed, s.Broken, s.Moves) },
		rivals: []string{keepalived},
	},
}

// report prints a line for each cell of a table, and the sums. It has a column for this run, and one for each name in the stored file.
type report struct {
	table
	stored stored
	names  []string
	core   sums
	all    sums
}

// sums adds up each column.
type sums struct {
	cells  int
	mine   score
	stored map[string]score
	played map[string]int // how many of the cells each name has
}

func newSums() sums { return sums{stored: map[string]score{}, played: map[string]int{}} }

func (s *sums) add(mine score, entries []entry) {
	s.cells++
	s.mine = s.mine.plus(mine)
	for _, e := range entries {
		s.stored[e.who] = s.stored[e.who].plus(e.score)
		s.played[e.who]++
	}
}

func newReport(t table, s stored) *report {
	r := &report{table: t, stored: s, core: newSums(), all: newSums()}
	for _, e := range s.entries {
		inTable := t.has(mustParseSetup(e.cell[:strings.LastIndex(e.cell, " ")]))
		if inTable && e.isRelease() && !slices.Contains(r.names, e.who) {
			r.names = append(r.names, e.who)
		}
	}
	// 0.9 comes before 0.10.
	slices.SortFunc(r.names, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	r.names = append(r.names, t.rivals...)
	fmt.Printf("Each figure is: %s.\n", t.legend)
	r.print("", "cell", "this run", func(who string) string { return who })
	return r
}

func (r *report) print(mark, name, mine string, column func(who string) string) {
	line := fmt.Sprintf("%-5s %-44s %14s", mark, name, mine)
	for _, who := range r.names {
		line += fmt.Sprintf(" %14s", column(who))
	}
	fmt.Println(line)
}

func (r *report) note(text string) { fmt.Println(strings.Repeat(" ", 7), text) }

func (r *report) printCell(mark string, c cell, mine string) {
	entries := r.stored.of(c.name)
	r.print(mark, c.name, mine, func(who string) string {
		if i := slices.IndexFunc(entries, func(e entry) bool { return e.who == who }); i >= 0 {
			return r.format(entries[i].score)
		}
		if !canPlay(who, c) {
			return "can't play"
		}
		return "-"
	})
}

// add prints a cell. The problem is its verdict.
func (r *report) add(c cell, mine score, problem string) {
	entries := r.stored.of(c.name)
	if problem == "" {
		r.printCell("ok", c, r.format(mine))
	} else {
		r.printCell("WORSE", c, r.format(mine))
		r.note(problem)
	}
	for _, e := range entries {
		if e.who == accepted {
			r.note(fmt.Sprintf("accepted, %s: %s", r.format(e.score), e.reason))
		}
	}
	r.all.add(mine, entries)
	if c.core {
		r.core.add(mine, entries)
	}
}

// printRounds shows the noise of a cell that was played in several rounds.
func (r *report) printRounds(c cell, runs []outcome) {
	var scores []string
	for round := range slices.Chunk(runs, c.moments()) {
		scores = append(scores, r.format(combine(round).score))
	}
	if len(scores) > 1 {
		r.note("rounds: " + strings.Join(scores, " "))
	}
}

// printExceptions shows where a cell need not have the farm's property.
func (r *report) printExceptions(c cell, o outcome) {
	if c.gray.unknowable != "" {
		r.note("the status may stay OK during the fault: " + c.gray.unknowable)
	}
	if o.KnownFault != "" {
		r.note("known fault: " + c.gray.mayOnlyWarn)
		r.note(o.KnownFault)
	}
}

func (r *report) printSums() {
	if r.core.cells > 0 {
		r.printSum(fmt.Sprintf("sum of %d core cells", r.core.cells), r.core)
	}
	r.printSum(fmt.Sprintf("sum of all %d cells", r.all.cells), r.all)
}

func (r *report) printSum(name string, s sums) {
	r.print("", name, r.format(s.mine), func(who string) string { return r.format(s.stored[who]) })
	if slices.ContainsFunc(r.names, func(who string) bool { return s.played[who] < s.cells }) {
		r.print("", "cells in that sum", fmt.Sprint(s.cells), func(who string) string { return fmt.Sprint(s.played[who]) })
	}
}
