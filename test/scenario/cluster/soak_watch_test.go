package cluster

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

func (s *soak) setUnplugged(l *farm.Director) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unplugged = l
}

// holders returns the directors whose kernel has the address.
func (s *soak) holders() []*farm.Director {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.Directors), func(l *farm.Director) bool { return l == s.unplugged || !s.Places[0].IsOn(l) })
}

// watchStatus demands that `ipvsd status` isn't green once a tenth of the clients have got no answer for soakGreen. It
// returns how often it asked. A wrong answer of a real server doesn't count: the kernel can't see it.
func (s *soak) watchStatus(stop chan struct{}) (asked int) {
	var since time.Time
	for last := time.Now(); ; {
		select {
		case <-stop:
			return asked
		case <-time.After(time.Second):
		}
		now := time.Now()
		r := s.load.Between(last, now)
		last = now
		unanswered := slices.DeleteFunc(r.Failed, func(f lab.Failure) bool { return f.Server != "" })
		switch {
		case 10*len(unanswered) < r.Sent:
			since = time.Time{}
		case since.IsZero() && len(unanswered) > 0:
			since = unanswered[0].Time
		}
		if since.IsZero() || now.Sub(since) < soakGreen {
			continue
		}
		directors := s.holders()
		if len(directors) == 0 {
			directors = s.Directors
		}
		for _, l := range directors {
			asked++
			if out, err := l.Host.Try(l.Argv("status")...); err == nil {
				s.T.Errorf("clients have failed for %v, and the status of %s is green:\n%s", now.Sub(since), l.Name, out)
			}
		}
	}
}

// processorTimes returns how much time each running director has spent on the processor.
func (s *soak) processorTimes() map[*lab.Proc]time.Duration {
	times := map[*lab.Proc]time.Duration{}
	for _, l := range s.Directors {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", l.Proc.PID()))
		if err != nil {
			s.T.Fatalf("%s: %v", l.Name, err)
		}
		var user, system time.Duration // in hundredths of a second
		if _, err := fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:15], " "), &user, &system); err != nil {
			s.T.Fatalf("%s: %v", l.Name, err)
		}
		times[l.Proc] = (user + system) * 10 * time.Millisecond
	}
	return times
}

// watchProcessor compares the directors' processor times with those before a round.
func (s *soak) watchProcessor(before map[*lab.Proc]time.Duration, round time.Duration) {
	now := s.processorTimes()
	for _, l := range s.Directors {
		share := (now[l.Proc] - before[l.Proc]).Seconds() / round.Seconds()
		s.T.Logf("%s used %.1f %% of the processor", l.Name, 100*share)
		if share > soakProcessor {
			s.T.Errorf("%s is too busy", l.Name)
		}
	}
}

// watchHolders returns for how long at most two directors had the address while
// they could reach each other.
func (s *soak) watchHolders(stop chan struct{}) (longest time.Duration) {
	var began time.Time
	for {
		select {
		case <-stop:
			return longest
		case <-time.After(250 * time.Millisecond):
		}
		if len(s.holders()) < 2 || s.cut.Load() {
			began = time.Time{}
			continue
		}
		if began.IsZero() {
			began = time.Now()
		}
		longest = max(longest, time.Since(began))
	}
}

// leaks compares what the last director's process uses with its use after the first round.
func (s *soak) leaks() {
	l := s.Directors[len(s.Directors)-1]
	for line := range strings.Lines(l.Host.Run("curl", "-sf", "http://127.0.0.1:9117/metrics")) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		allowed, known := map[string]float64{"go_goroutines": 20, "process_open_fds": 20, "go_memstats_heap_inuse_bytes": 20e6}[name]
		if !known {
			continue
		}
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			s.T.Errorf("%s: %v", name, err)
		}
		first, ok := s.usage[name]
		if !ok {
			s.usage[name] = value
		} else if value > first+allowed {
			s.T.Errorf("%s: %s grew from %v to %v", l.Name, name, first, value)
		}
	}
	if len(s.usage) != 3 {
		s.T.Errorf("%s: metrics are missing, it has only %v", l.Name, s.usage)
	}
}
