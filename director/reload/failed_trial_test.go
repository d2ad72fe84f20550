package reload

import (
	"fmt"
	"os"
	"testing"
	"time"
)

var (
	inContact = Role{Standby: map[string]bool{web: true}}
	cutOff    = Role{Standby: map[string]bool{web: true}, Alone: true, NoHolder: true}
	unseen    = Role{Standby: map[string]bool{web: true}, Alone: true, NoHolder: true, NoWitness: true}
	holder    = Role{}
	onlyOne   = Role{Alone: true}
)

const (
	pair       = "[cluster]\nname = \"lb1\"\nlisten = \"127.0.0.1:1\"\njoin = [\"127.0.0.1:1\", \"127.0.0.1:2\"]\n"
	anotherVIP = "[[vip]]\naddress = \"192.0.2.254\"\n"
	newSubnet  = "[[vip]]\naddress = \"198.51.100.1/24\"\ninterface = \"lo\"\n"
	newRoute   = anotherVIP + "routes = [\"10.0.0.0/8 via 192.0.2.9\"]\n"
	newProfile = "profile = \"fast\"\n"
)

// tryOnAll makes the site a member of a pair, and begins a trial on all directors of the real server 3 and more settings.
func (s *site) tryOnAll(role Role, more string) {
	s.t.Helper()
	s.write(1, pair)
	s.restart()
	s.becomes(role)
	s.write(3, pair+more)
	for _, do := range []Action{Check, Switch, Extend} {
		step := Step{Do: do, Change: "c", Text: readText(s.file), Confirm: time.Hour}
		if a, err := s.r.Step(s.t.Context(), step); err != nil || a.Error != "" {
			s.t.Fatalf("%s: %+v, %v", do, a, err)
		}
	}
	s.wants(2500*time.Millisecond, 3, "")
}

func (s *site) becomes(role Role, dead ...int) { s.with(func() { s.role, s.dead = role, dead }) }

func TestStandbyInTrial(t *testing.T) {
	onSite(t, map[string]func(*site){
		"its failure counts after 5 s": func(s *site) {
			s.tryOnAll(inContact, "")
			s.kill(3)
			s.wants(5*time.Second, 3, "")
			s.wants(time.Second, 1, "web is down")
		},
		"not if the cut shows later than the failure": func(s *site) {
			s.tryOnAll(inContact, "")
			s.kill(1, 3)
			s.wants(4*time.Second, 3, "")
			s.becomes(cutOff, 1, 3)
			s.wants(time.Minute, 3, "")
		},
		"nor if the failure shows after the cut": func(s *site) {
			s.tryOnAll(cutOff, "")
			s.becomes(inContact)
			s.wants(14*time.Second, 3, "")
			s.kill(3)
			s.wants(time.Minute, 3, "")
		},
		"nor if it hears a director, but no holder": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(Role{Standby: inContact.Standby, NoHolder: true}, 3)
			s.wants(time.Minute, 3, "")
		},
		"a failure long after a cut counts": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(cutOff, 1, 3)
			s.wants(8*time.Second, 3, "")
			s.becomes(inContact)
			s.wants(16*time.Second, 3, "")
			s.kill(3)
			s.wants(6*time.Second, 1, "web is down")
		},
		"a real fault in a cut counts after a failover": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(cutOff, 3)
			s.wants(time.Minute, 3, "")
			s.becomes(holder, 3)
			s.wants(time.Second, 1, "web is down")
		},
		"a cut doesn't move the deadline": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(cutOff, 1, 3)
			s.wants(time.Hour, 1, "")
		},
		"a trial on it alone ends at once": func(s *site) {
			s.becomes(cutOff)
			s.apply(3, "", Request{Confirm: time.Hour})
			s.kill(3)
			s.wants(time.Second, 1, "web is down")
		},
	})
}

func TestLoneHolderInTrial(t *testing.T) {
	cases := map[string]func(*site){
		"it goes on if the previous file fails, too, and until its checks have recovered": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(onlyOne, 1, 3)
			s.wants(time.Minute, 3, "")
			s.becomes(holder, 3)
			s.wants(10*time.Second, 3, "")
			s.kill()
			s.wants(time.Minute, 3, "")
		},
		"also with a new address that brings no route": func(s *site) {
			s.tryOnAll(inContact, anotherVIP)
			s.becomes(onlyOne, 1, 3)
			s.wants(time.Minute, 3, "")
		},
		"but no longer": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(onlyOne, 1, 3)
			s.wants(time.Minute, 3, "")
			s.becomes(holder, 3)
			s.wants(16*time.Second, 1, "web is down")
		},
		"it rolls back at once if that helps": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(onlyOne, 3)
			s.wants(time.Second, 1, "web is down")
		},
		"or when that begins to help": func(s *site) {
			s.tryOnAll(inContact, "")
			s.becomes(onlyOne, 1, 3)
			s.wants(time.Minute, 3, "")
			s.kill(3)
			s.wants(31*time.Second, 1, "web is down")
		},
	}
	for _, more := range []string{newSubnet, newRoute, newProfile} {
		cases[fmt.Sprintf("%q may have cut it off", more)] = func(s *site) {
			s.tryOnAll(inContact, more)
			s.becomes(onlyOne, 1, 3)
			s.wants(time.Second, 1, "web is down")
		}
	}
	onSite(t, cases)
}

func TestUnheldAddressInTrial(t *testing.T) {
	cases := map[string]func(*site){}
	for name, c := range map[string]struct {
		more  string
		role  Role
		unfit bool
		ends  bool
	}{
		"no witness answers":                     {more: anotherVIP, role: unseen},
		"no file would give it a link or a vote": {more: anotherVIP, role: cutOff, unfit: true},
		"the previous file would let it serve":   {more: anotherVIP, role: cutOff, ends: true},
		"it hears another director":              {more: anotherVIP, role: Role{NoHolder: true}, unfit: true, ends: true},
		"the witness is new":                     {more: "witnesses = [\"192.0.2.9\"]\n", role: unseen, ends: true},
		"the address has another interface":      {more: "[[vip]]\naddress = \"192.0.2.100\"\ninterface = \"lo\"\n", role: unseen, ends: true},
	} {
		cases[name] = func(s *site) {
			s.tryOnAll(inContact, c.more)
			s.with(func() { s.role, s.unheld, s.unfit = c.role, true, c.unfit })
			s.wants(5*time.Second, 3, "")
			if c.ends {
				s.wants(time.Second, 1, "no director holds it")
			} else {
				s.wants(time.Minute, 3, "")
			}
		}
	}
	onSite(t, cases)
}

func TestExpiryNote(t *testing.T) {
	expire := func(s *site, more string) {
		s.tryOnAll(inContact, more)
		s.stop()
		time.Sleep(2 * time.Hour)
		s.restart()
		s.wants(0, 1, "")
	}
	follows := func(s *site, server int, problem string) {
		s.t.Helper()
		s.r.UndoExpiry(s.t.Context(), "lb2")
		s.wants(2*time.Hour, server, problem)
		if _, err := os.Stat(s.file + expiredSuffix); err == nil || s.r.State().Expired {
			s.t.Error("the note stays")
		}
	}
	runOut := func(s *site, role Role, more string) {
		s.tryOnAll(role, more)
		s.wants(time.Hour, 1, "")
	}
	onSite(t, map[string]func(*site){
		"a director that is cut off at the deadline has one": func(s *site) {
			runOut(s, cutOff, anotherVIP)
			follows(s, 3, "")
		},
		"but not if the file may have cut it off": func(s *site) {
			runOut(s, cutOff, newProfile)
			follows(s, 1, "")
		},
		"nor if it hears the others": func(s *site) {
			runOut(s, inContact, "")
			follows(s, 1, "")
		},
		"it outlasts a restart, and the file keeps its own settings": func(s *site) {
			expire(s, "priority = 7\n")
			s.restart()
			follows(s, 3, "")
			if s.restart(); s.r.running.Cluster.Priority != 7 {
				s.t.Errorf("the file is\n%s", readText(s.file))
			}
		},
		"a reload ends it": func(s *site) {
			expire(s, "")
			s.apply(1, pair, Request{})
			follows(s, 1, "")
		},
		"so does a start with another file": func(s *site) {
			expire(s, "")
			s.write(4, pair)
			s.restart()
			follows(s, 4, "")
		},
		"an edit is not overwritten": func(s *site) {
			expire(s, "")
			s.write(4, pair)
			follows(s, 1, "")
			s.restart()
			s.wants(0, 4, "")
		},
		"a trial on one director leaves none": func(s *site) {
			s.apply(3, "", Request{Confirm: time.Minute})
			s.stop()
			time.Sleep(time.Hour)
			s.restart()
			follows(s, 1, "")
		},
	})
}
