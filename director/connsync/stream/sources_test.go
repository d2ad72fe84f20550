package stream

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// translator has the records that begin with "snat" as their own translations, and notes what reaches it.
type translator struct {
	d    *director
	seen []string
}

func (s *translator) Read(records []byte) (translations []byte) {
	for line := range strings.Lines(string(records)) {
		if strings.HasPrefix(line, "snat") {
			translations = append(translations, line...)
		}
	}
	return translations
}

func (s *translator) Write(translations []byte) { s.note("write ", translations) }
func (s *translator) End(records []byte)        { s.note("end ", s.Read(records)) }

func (s *translator) note(what string, lines []byte) {
	s.d.with(func() {
		for line := range strings.Lines(string(lines)) {
			text := what + strings.TrimSpace(line)
			if s.d.table[line] {
				text += " again"
			}
			s.seen = append(s.seen, text)
		}
	})
}

func (s *translator) take() (seen []string) {
	s.d.with(func() { seen, s.seen = s.seen, nil })
	return seen
}

func TestTranslationsComeBeforeTheirRecords(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c cluster) {
		standby := c[1].Sources.(*translator)
		c[0].connect("snat1")
		c[0].connect("plain")
		time.Sleep(time.Second)
		if got, want := standby.take(), []string{"write snat1", "end snat1"}; !slices.Equal(got, want) {
			t.Errorf("as it begins: got %q, want %q", got, want)
		}
		c[1].Restart()
		time.Sleep(3 * time.Second)
		if got, want := standby.take(), []string{"write snat1 again", "end snat1 again"}; !slices.Equal(got, want) {
			t.Errorf("in a table: got %q, want %q", got, want)
		}
	})
}

func TestTableFollowsWhenTranslationsResume(t *testing.T) {
	works, fails, other := Condition{Sources: "a"}, Condition{Sources: "a", NoSources: "full"}, Condition{Sources: "b"}
	for _, tt := range []struct {
		from, to Condition
		tables   int
	}{
		{fails, works, 1},
		{Condition{}, works, 1},
		{works, other, 1},
		{works, fails, 0},
		{works, Condition{}, 0},
		{works, Condition{Sources: "a", ExceptAtStart: true}, 0},
	} {
		for changing := range 2 {
			inCluster(t, 2, func(t *testing.T, c cluster) {
				d := c[changing]
				set := func(to Condition) (tables int) {
					d.mu.Lock()
					view := View{Peers: d.view.Peers, Condition: to}
					d.mu.Unlock()
					d.SetView(view)
					time.Sleep(5 * time.Second)
					c[0].with(func() { tables = c[0].tables })
					return tables
				}
				before, links := set(tt.from), len(c[1].links)
				if got := set(tt.to) - before; got != tt.tables || len(c[1].links) != links {
					t.Errorf("%+v on director %d: got %d tables and %d new sessions", tt, changing, got, len(c[1].links)-links)
				}
				if got := c[1-changing].Condition(d.name); got != tt.to || c[1].Verdict("").State != Complete {
					t.Errorf("%+v on director %d: the other sees %+v, and the standby is %v", tt, changing, got, c[1].Verdict(""))
				}
			})
		}
	}
}
