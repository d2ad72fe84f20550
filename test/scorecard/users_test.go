package scorecard

import (
	"net/netip"
	"time"
)

// userCount is the number of client addresses on a farm with users. They send the requests in turn.
const userCount = 51

// turn is a time in which each user sends a request; 0 on a farm without users.
func (s setup) turn() time.Duration {
	if !s.hasUsers() {
		return 0
	}
	return userCount*time.Second/time.Duration(s.rate) + 500*time.Millisecond
}

// user is a client address. Its session is on the first server that answers it.
type user struct {
	home  *server
	moved bool // another server has answered it
}

type users map[netip.Addr]*user

func (all users) answered(client netip.Addr, by *server) {
	if u := all[client]; u == nil {
		all[client] = &user{home: by}
	} else if u.home != by {
		u.moved = true
	}
}

// moved counts the users who have lost their session, and those of them whose server has never failed.
func (all users) moved() (moved, bystanders int) {
	for _, u := range all {
		if u.moved {
			moved++
		}
		if u.moved && !u.home.hasFailed {
			bystanders++
		}
	}
	return moved, bystanders
}
