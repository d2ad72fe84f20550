// Package explain owns the sentences of `ipvsd explain`: what is wrong now, what happened, and what happens next.
// The caller reads the director's journal and status.
package explain

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// Journal is what is known about one director.
type Journal struct {
	Now     time.Time // when it was read; ages refer to it
	Entries []event.Event

	// These are nil if no director is running.
	Status      *status.Status
	FindClient  func(netip.AddrPort) (status.Client, error)
	ListClients func([]netip.AddrPort) (status.Clients, error)

	// These are set if the entries were read from disk.
	Dir     string
	Skipped int // number of unreadable lines
}

// Question is what an operator asks.
type Question struct {
	About    string        // "": everything
	Since    time.Duration // 0: only the last changes
	AsClient bool          // About is a client, even if it is a server, too
	Brief    bool          // the answer about a running director should fit on one screen
}

// Answer is the output of `ipvsd explain --json`.
type Answer struct {
	About     string          `json:"about"`
	Client    *status.Client  `json:"client,omitempty"`
	Clients   *status.Clients `json:"clients,omitempty"`
	Entries   []event.Event   `json:"entries"`
	Running   bool            `json:"running"`
	Sentences []sentence      `json:"sentences"`
}

// Explain answers a question. It returns an error if the journal has no answer.
func (j Journal) Explain(ctx context.Context, q Question) (Answer, error) {
	s := &explainer{
		now: j.Now, entries: j.Entries, status: j.Status, findClient: j.FindClient, dir: j.Dir, skipped: j.Skipped,
		about: q.About, since: q.Since, asClient: q.AsClient, brief: q.Brief && j.Status != nil,
		listClients: j.ListClients,
		lookup:      func(host string) []string { return lookupHost(ctx, host) },
	}
	err := s.explain()
	return s.answer(), err
}

// Source returns the file of the running director, or the directory of the journal.
func (j Journal) Source() string {
	if j.Status != nil {
		return terminal.Clean(j.Status.Config.File)
	}
	return j.Dir
}

func (s *explainer) answer() Answer {
	entries := append([]event.Event{}, s.shown...) // [] instead of null
	return Answer{
		About: s.about, Client: s.client, Clients: s.clients,
		Entries: entries, Running: s.status != nil, Sentences: s.out,
	}
}

func lookupHost(ctx context.Context, host string) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	addrs, _ := net.DefaultResolver.LookupHost(ctx, host) // if the lookup fails, there are no addresses
	return addrs
}
