package member

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	// msgOrigins requests the origins of another director's connections. The request has 1 if the sender has found that
	// the receiver lacks its connections, otherwise 0, and then the sender's name. The reply has the origins.
	msgOrigins = 'n'

	deliveryInterval = 5 * time.Second       // longer than syncd.Delay
	originLines      = 1000                  // read from the kernel's table; they are a sample of a larger one
	originTime       = 10 * time.Millisecond // limits the sample, too
	originPause      = 500                   // times the duration of a measurement, until the next one if all is well
	fewClosed        = 5                     // fewer closed connections prove nothing: they may be older than the sync daemons

	syncCure = "let multicast to 224.0.0.81, UDP port 8848, pass the firewalls and switches between the directors " +
		"(after a reboot, idle connections stay unknown until they have traffic)"
)

// origins counts the connections in a director's kernel by where they come from. The kernel's counters can't do that,
// and they include half-open connections, which are never synchronized.
type origins struct {
	Own     share  // made here, and sent to the other directors
	Synced  share  // received from other directors; a table that is too large to be sure counts as having enough
	Seconds uint32 // sum of the times until the received ones expire
}

// share is a number of connections. Closed ones show that the sync works even if all connections are short. But for two
// minutes they would hide that it has stopped, so the open ones are compared, too.
type share struct{ All, Open uint16 }

// lacks reports whether a director knows next to none of the connections of another one.
func (o origins) lacks(sender origins) bool {
	return 10*int(o.Synced.All) < int(sender.Own.All) || 10*int(o.Synced.Open) < int(sender.Own.Open)
}

// flows is a set of open connections.
type flows map[flow]bool

type flow struct {
	protocol        table.Protocol
	client, virtual netip.AddrPort
}

// countOrigins counts the entries of the kernel's table, and returns its own open connections, too. These
// count as open only if they are among earlier ones: a short connection has ended before another director gets it. udp says
// whether all UDP flows are synchronized.
func countOrigins(list conns.Entries, earlier flows, udp bool) (o origins, open flows, err error) {
	open = flows{}
	n := 0
	for e, err := range list {
		if n++; n > originLines || errors.Is(err, context.DeadlineExceeded) {
			o.Synced = share{originLines, originLines}
			break
		} else if err != nil {
			return o, open, err
		}
		flow, state := flow{e.Protocol, e.Client, e.Virtual}, e.State
		isOpen := state == "ESTABLISHED" || state == "UDP" && udp
		switch {
		case e.Synced:
			o.Seconds += uint32(min(e.Left, 1<<22)) // at most 48 days, so that the sum fits
			if o.Synced.All++; isOpen {
				o.Synced.Open++
			}
		case isOpen:
			open[flow] = true
			if o.Own.All++; earlier[flow] {
				o.Own.Open++
			}
		case state == "FIN_WAIT" || state == "TIME_WAIT":
			o.Own.All++
		}
	}
	return o, open, nil
}

// delivery is what an active director has found out about another director.
type delivery struct {
	sender, receiver origins
	broken           bool
}

// next adds a measurement. The connections of the last one have had time to arrive. A director that has just started
// knows few of them, too, but it receives messages: without any, each of its connections would be about 5 s older.
func (d delivery) next(sender, receiver origins) delivery {
	old := origins{Own: share{min(sender.Own.All, d.sender.Own.All), sender.Own.Open}}
	if old.Own.All < fewClosed {
		old.Own.All = 0
	}
	receives := receiver.Seconds+3*uint32(receiver.Synced.All) > d.receiver.Seconds
	return delivery{sender, receiver, d.sender.Own.All > 0 && receiver.lacks(old) && !receives}
}

// syncDelivery finds directors that don't get the connections of an active one. The active director asks, and only if it
// has connections, so an idle cluster sends nothing.
type syncDelivery struct {
	*Member

	mu       sync.Mutex
	problems map[[2]string]time.Time // by sender and receiver: when it was last confirmed
	open     [2]flows                // at the last two measurements of this director, the older first
	measured time.Time
}

func (m *Member) newSyncDelivery() *syncDelivery {
	s := &syncDelivery{Member: m, problems: map[[2]string]time.Time{}}
	m.HandleRequests(msgOrigins, s.reply)
	return s
}

func (s *syncDelivery) name() string { return s.cfg.Load().Cluster.Name }

// count returns the origins on this director. With remember, it is one of the regular measurements.
func (s *syncDelivery) count(ctx context.Context, remember bool) (origins, error) {
	ctx, cancel := context.WithTimeout(ctx, originTime)
	defer cancel()
	s.mu.Lock()
	earlier := s.open[1]
	if time.Since(s.measured) < time.Second {
		earlier = s.open[0]
	}
	s.mu.Unlock()
	o, open, err := countOrigins(conns.ListOrigins(ctx), earlier, s.cfg.Load().Sysctl.Manage)
	if remember {
		s.mu.Lock()
		s.open, s.measured = [2]flows{s.open[1], open}, time.Now()
		s.mu.Unlock()
	}
	return o, err
}

func (s *syncDelivery) reply(ctx context.Context, request []byte) []byte {
	if len(request) > 2 {
		s.set(string(request[2:]), s.name(), request[1] == 1)
	}
	o, err := s.count(ctx, false)
	if err != nil {
		return nil
	}
	b, _ := binary.Append([]byte{msgOrigins}, binary.BigEndian, o) // only values without a fixed size return errors
	return b
}

// ask returns the origins on a director, which may be this one. It fails for a release without this request.
func (s *syncDelivery) ask(ctx context.Context, director string) (origins, error) {
	if director == s.name() {
		return s.count(ctx, false)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request := append([]byte{msgOrigins, 0}, s.name()...)
	if _, broken := s.current()[[2]string{s.name(), director}]; broken {
		request[1] = 1
	}
	b, err := s.Request(ctx, director, request)
	if err != nil {
		return origins{}, err
	}
	if len(b) == 0 || b[0] != msgOrigins {
		return origins{}, gossip.ErrUnreadable
	}
	var o origins
	_, err = binary.Decode(b[1:], binary.BigEndian, &o)
	return o, err
}

func (s *syncDelivery) run(ctx context.Context) {
	var last map[string]delivery
	quiet := "" // the traffic counters when this director had no connections
	for pause := deliveryInterval; worker.Sleep(ctx, pause); {
		var here origins
		began := time.Now()
		if wantsSync(s.cfg.Load()) && s.Active() {
			if traffic := conns.Traffic(); traffic != quiet {
				if here, _ = s.count(ctx, true); here.Own.All == 0 { // without IPVS there are none
					quiet = traffic
				}
			}
		}
		pause = min(max(deliveryInterval, originPause*time.Since(began)), time.Minute)
		now := map[string]delivery{}
		for _, p := range s.Peers() {
			if p.Alive && here.Own.All > 0 {
				if there, err := s.ask(ctx, p.Name); err == nil {
					now[p.Name] = last[p.Name].next(here, there)
					if there.lacks(here) {
						pause = deliveryInterval
					}
				}
			}
			if s.set(s.name(), p.Name, now[p.Name].broken) && p.Alive {
				_, _ = s.ask(ctx, p.Name) // passes the result on; if that fails, it expires there
			}
		}
		last = now
		s.current() // ends what an active director no longer confirms
	}
}

// set records whether the receiver lacks the connections of the sender, and reports whether that is news.
func (s *syncDelivery) set(sender, receiver string, broken bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := [2]string{sender, receiver}
	_, was := s.problems[key]
	if delete(s.problems, key); broken {
		s.problems[key] = time.Now()
	}
	if broken && !was {
		s.log.Warn("a director knows none of the connections", "director", receiver, "of", sender, "cure", syncCure)
	}
	if broken != was {
		s.updated.Set()
	}
	return broken != was
}

func (s *syncDelivery) current() map[[2]string]time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.problems, func(_ [2]string, at time.Time) bool { return time.Since(at) > 3*deliveryInterval })
	return maps.Clone(s.problems)
}

// texts returns the problems for the status.
func (s *syncDelivery) texts() (list []string) {
	for key := range s.current() {
		list = append(list, fmt.Sprintf("%s knows next to none of the connections of %s, so a failover would break them: %s",
			key[1], key[0], syncCure))
	}
	slices.Sort(list)
	return list
}

// warning returns "" if a director that has just taken addresses from others has their connections. If they are missing,
// it waits as long as they may take to arrive.
func (s *syncDelivery) warning(ctx context.Context, holders []string, to string) string {
	if !wantsSync(s.cfg.Load()) {
		return ""
	}
	deadline := time.Now().Add(syncd.Delay)
	for _, from := range holders {
		sender, err := s.ask(ctx, from)
		for err == nil && from != to && sender.Own.All > 0 {
			var receiver origins
			if receiver, err = s.ask(ctx, to); err != nil || !receiver.lacks(sender) {
				break
			}
			if time.Now().After(deadline) || !worker.Sleep(ctx, 250*time.Millisecond) {
				return fmt.Sprintf("%s knows next to none of the connections of %s, so they break: %s", to, from, syncCure)
			}
		}
	}
	return ""
}

// holdersOf returns the directors that hold a group, or with "" any group that can move.
func (m *Member) holdersOf(group string) (names []string) {
	for _, g := range m.Node.Snapshot().Groups {
		if (group == "" || g.Name == group) && !g.Shared() && g.Holder != "" && !slices.Contains(names, g.Holder) {
			names = append(names, g.Holder)
		}
	}
	return names
}
