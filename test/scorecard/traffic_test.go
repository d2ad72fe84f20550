package scorecard

import (
	"math/rand/v2"
	"time"
)

// traffic says how clients and pages behave. Unless it says otherwise, each request has a connection of its own.
type traffic struct {
	page      pageTime
	lead      time.Duration // the traffic begins so long before the story
	lull      bool          // it begins with three quiet seconds, in which each server has three slow pages
	hold      time.Duration // a connection stays open so long after its answer
	keepAlive bool          // a connection has ten requests on average, a second apart
	bursts    bool          // about every 3 s, 100 more requests for slow pages come at once
	busy      bool          // the clients are those of a lab.Site, which also has its own pages
}

var traffics = map[string]traffic{
	"quick":     {page: fixedPage(0), lead: time.Second},
	"lull":      {page: fixedPage(0), lead: 4500 * time.Millisecond, lull: true},
	"mixed":     {page: mixedPage, lead: 6 * time.Second},
	"long":      {page: fixedPage(0), lead: 9 * time.Second, hold: 8 * time.Second},
	"keepalive": {page: mixedPage, lead: 6 * time.Second, keepAlive: true},
	"bursts":    {page: fixedPage(0), lead: time.Second, bursts: true},
	"busy":      {lead: 40 * time.Second, busy: true},
}

// pageTime returns how long a server needs for the next answer.
type pageTime func(*rand.Rand) time.Duration

func fixedPage(d time.Duration) pageTime {
	return func(*rand.Rand) time.Duration { return d }
}

func mixedPage(random *rand.Rand) time.Duration {
	switch percent := random.IntN(100); {
	case percent < 70:
		return 0
	case percent < 95:
		return 200 * time.Millisecond
	default:
		return 600 * time.Millisecond
	}
}
