package member

import (
	"context"
	"sync"

	"github.com/ipvsd/ipvsd/director/connsync/mirror"
	"github.com/ipvsd/ipvsd/director/connsync/records"
)

// publisher passes this director's records on. It implements resets.Sync.
type publisher struct {
	mirror *mirror.Table
	send   func(records []byte) // to the other directors

	mu sync.Mutex // no record of a new connection may come between the decision for an ending and its record
}

// publish takes the records of this kernel.
func (p *publisher) publish(list []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.publishLocked(p.mirror.Screen(list))
}

func (p *publisher) publishLocked(list []byte) {
	if len(list) > 0 {
		p.mirror.Add(list) // first, so that a table from there has what a new session has missed
		p.send(list)
	}
}

func (p *publisher) End(list []records.Conn, since mirror.Generation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.publishLocked(p.mirror.EndingsOfOpen(list, since))
}

func (p *publisher) NextGeneration() mirror.Generation { return p.mirror.NextGeneration() }

func (p *publisher) Flush(ctx context.Context) { p.mirror.Backup.Flush(ctx) }
