// Package problems lets the status of one director show the problems of all.
package problems

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/peers"
	"github.com/ipvsd/ipvsd/director/status"
)

// A request with the topic peers.Problems has one byte, the number of a page. The answer is a problemPage in JSON.
const (
	maxProblemPages = 16
	problemPageSize = gossip.MaxPayload - 100
	fewestReals     = 5 // a longer list of real servers is shortened before the texts are

	problemsFresh   = time.Second            // until a director is asked again
	problemsRetry   = 10 * time.Second       // the same after it didn't answer; older answers are not shown
	problemsWait    = 200 * time.Millisecond // of a status for the answers
	problemsTimeout = time.Second
)

// job covers the goroutines that a request for the status uses, on this director and on the others.
const job worker.SideJob = "api"

type problemPage struct {
	Problems []status.Problem `json:"problems"`
	More     int              `json:"more"`            // number of problems after this page
	Names    uint64           `json:"names,omitempty"` // on the first page; see HashOfNames

	DrainPages int `json:"drain_pages,omitempty"` // on the first page; see Drain

	otherNames bool // Names differed from ours when the answer came
	drains     drainEnds
}

// Exchange exchanges problems with the other directors. It asks them only when somebody wants a status.
type Exchange struct {
	Peers peers.Transport
	Own   func() []status.Problem
	Names func() uint64
	pages []problemPage // as of the last request for the first one; only for Answer

	Drains     func() []Drain
	drainPages []drainEnds // like pages

	directors sync.Map // name -> *otherProblems
}

type otherProblems struct {
	task worker.Task

	mu    sync.Mutex
	list  problemPage // Problems is nil if the director didn't answer
	asked time.Time
}

// AddTo adds the problems of the other directors that are alive.
func (c *Exchange) AddTo(s *status.Status) {
	drains := drainEnds{}
	for _, m := range s.Cluster.Members {
		if m.Self || m.State != gossip.Alive.String() {
			continue
		}
		entry, _ := c.directors.LoadOrStore(m.Name, &otherProblems{})
		other := entry.(*otherProblems)
		if _, due := other.get(); due {
			_ = other.task.Do(problemsWait, func() error {
				return job.Do(func() { other.update(c.ask, m.Name) })
			})
		}
		list, _ := other.get()
		s.AddProblems(m.Name, list.Problems, list.More)
		if list.otherNames && !m.Skew {
			s.AddOtherNames(m.Name)
		}
		maps.Copy(drains, list.drains)
	}
	s.AddDrains(drains.of)
}

// get returns the last answer unless it is old, and whether it is time to ask again.
func (o *otherProblems) get() (list problemPage, due bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	age := time.Since(o.asked)
	if age >= problemsRetry {
		return problemPage{}, true
	}
	// After a start, first results come within milliseconds.
	starting := slices.ContainsFunc(o.list.Problems, func(p status.Problem) bool { return p.Code == "real_unknown" })
	return o.list, starting || o.list.Problems != nil && age >= problemsFresh
}

func (o *otherProblems) update(ask func(context.Context, string) (problemPage, error), director string) {
	if _, due := o.get(); !due {
		return // another status has just asked
	}
	ctx, cancel := context.WithTimeout(context.Background(), problemsTimeout)
	defer cancel()
	list, err := ask(ctx, director) // after an error, the status says that the problems are unknown
	if err != nil && ctx.Err() == nil {
		return // it has not yet joined, for example; to ask again delays no status
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list, o.asked = list, time.Now()
}

func (c *Exchange) ask(ctx context.Context, director string) (problemPage, error) {
	all := problemPage{Problems: []status.Problem{}}
	for n := range byte(maxProblemPages) {
		answer, err := peers.Problems.Ask(ctx, c.Peers, director, []byte{n})
		var page problemPage
		if err := errors.Join(err, json.Unmarshal(answer, &page)); err != nil {
			return problemPage{}, err
		}
		for _, p := range page.Problems {
			p.Director = director
			all.Problems = append(all.Problems, p)
		}
		all.otherNames = all.otherNames || page.Names != 0 && page.Names != c.Names()
		all.DrainPages = max(all.DrainPages, page.DrainPages)
		if all.More = page.More; all.More == 0 {
			break
		}
	}
	var err error
	if all.drains, err = c.askDrains(ctx, director, all.DrainPages); err != nil {
		return problemPage{}, err
	}
	return all, nil
}

// Answer answers the request of another director.
func (c *Exchange) Answer(_ context.Context, request []byte) []byte {
	defer job.Recover()
	if len(request) < 2 {
		return nil
	}
	n := int(request[1])
	if n >= firstDrainPage {
		return c.answerDrains(n - firstDrainPage)
	}
	if n == 0 {
		c.pages = paginate(c.Own())
	}
	var page problemPage
	if n < len(c.pages) {
		page = c.pages[n]
	}
	if n == 0 && c.Names != nil {
		page.Names = c.Names()
	}
	if n == 0 && c.Drains != nil {
		c.drainPages = paginateDrains(c.Drains())
		page.DrainPages = len(c.drainPages)
	}
	answer, _ := json.Marshal(page) // plain values
	return answer
}

// paginate returns the first pages of the problems, the critical ones first.
func paginate(problems []status.Problem) (pages []problemPage) {
	slices.SortStableFunc(problems, func(a, b status.Problem) int { return strings.Compare(a.Severity, b.Severity) })
	used := problemPageSize
	for i, p := range problems {
		p, size := shortened(p)
		if used += size + 1; used > problemPageSize {
			if len(pages) == maxProblemPages {
				break
			}
			pages, used = append(pages, problemPage{}), size
		}
		page := &pages[len(pages)-1]
		page.Problems, page.More = append(page.Problems, p), len(problems)-i-1
	}
	return pages
}

// shortened returns a problem that fits on a page, and its size.
func shortened(p status.Problem) (status.Problem, int) {
	for limit := problemPageSize; ; {
		encoded, _ := json.Marshal(p) // plain values
		if len(encoded) <= problemPageSize {
			return p, len(encoded)
		}
		if p.Reals != nil && len(*p.Reals) > fewestReals {
			p.Reals = new((*p.Reals)[:len(*p.Reals)*3/4])
			continue
		}
		p.Reason, p.Director = "", "" // the text has the reason, too
		p.Kind, p.About = cut(p.Kind, limit), cut(p.About, limit)
		p.Text, p.Cure, p.Virtual = cut(p.Text, limit), cut(p.Cure, limit), cut(p.Virtual, limit)
		limit = limit * 3 / 4
	}
}

func cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}

// HashOfNames is equal on directors whose files give their real servers the same names, however they write them.
func HashOfNames(cfg *config.Config) uint64 {
	cfg, sum := cfg.FromFile(), uint64(1)
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			if name := cfg.RealNames.Of(r.Addr); name != "" {
				hash := sha256.Sum256([]byte(name + " (" + r.Addr.String() + ")"))
				sum += binary.BigEndian.Uint64(hash[:])
			}
		}
	}
	return sum
}
