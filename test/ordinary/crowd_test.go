package ordinary

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	users     = 12
	thinkTime = 400 * time.Millisecond // between two requests of a user
	patience  = 2 * time.Minute        // lost packets only delay a request
)

// user has a machine of its own, and waits for each answer.
type user struct {
	visit    func() (server string, _ error)
	requests []request
}

type request struct {
	began  time.Time
	server string
	err    error
}

type crowd []*user

func (f *testFarm) visitor(h *lab.Host) func() (string, error) {
	if !f.ftp {
		return func() (string, error) { return h.Get(f.url(f.vip), patience) }
	}
	u := &ftpUser{host: h, vip: f.vip}
	f.t.Cleanup(u.logOut)
	return u.fetch
}

func (f *testFarm) newCrowd() (c crowd) {
	for i := range users {
		h := f.machine(fmt.Sprint("user", i+1), 20+i, outside)
		h.Route("default", f.addr(outside, 254))
		c = append(c, &user{visit: f.visitor(h)})
	}
	return c
}

// visitDuring sends requests until act has returned, and waits for their answers.
func (c crowd) visitDuring(act func()) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for _, u := range c {
		running.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(thinkTime) {
				r := request{began: time.Now()}
				r.server, r.err = u.visit()
				u.requests = append(u.requests, r)
			}
		})
		time.Sleep(thinkTime / users)
	}
	act()
}

func (c crowd) failed() (n int) {
	for _, u := range c {
		for _, r := range u.requests {
			if r.err != nil {
				n++
			}
		}
	}
	return n
}

// moved returns how many users had another server than their first one since a time.
func (c crowd) moved(since time.Time) (n int) {
	for _, u := range c {
		for _, r := range u.requests {
			if r.err == nil && r.began.After(since) && r.server != u.requests[0].server {
				n++
				break
			}
		}
	}
	return n
}

// busiest returns the largest share of one server in the answers since a time, in percent.
func (c crowd) busiest(since time.Time) int {
	answers := map[string]int{}
	var most, all int
	for _, u := range c {
		for _, r := range u.requests {
			if r.err == nil && r.began.After(since) {
				answers[r.server]++
				most = max(most, answers[r.server])
				all++
			}
		}
	}
	if all == 0 {
		return 100
	}
	return 100 * most / all
}
