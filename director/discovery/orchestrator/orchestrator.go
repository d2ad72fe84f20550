// Package orchestrator lists the real servers that Docker, Swarm, Nomad, Marathon, Kubernetes or AWS run, in the
// format that [virtual.discover] reads. It is `ipvsd discover`.
//
// An entry that can't be used is skipped and reported. An answer that can't be understood as a whole is an error,
// never an empty list.
package orchestrator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// A source adds the real servers of one kind of orchestrator to a list.
type source struct {
	needs []string // settings
	find  func(*Lister, context.Context, *list) error
}

var sources = map[string]source{
	"docker":     {[]string{"label", "port"}, (*Lister).docker},
	"swarm":      {[]string{"label", "port"}, (*Lister).swarm},
	"nomad":      {[]string{"api", "service"}, (*Lister).nomad},
	"marathon":   {[]string{"api", "label"}, (*Lister).marathon},
	"kubernetes": {[]string{"api", "service", "port"}, (*Lister).kubernetes},
	"aws":        {[]string{"group", "port"}, (*Lister).aws},
}

// Lister asks the orchestrator that a file of settings names.
type Lister struct {
	settings
	messages io.Writer
	reported []string // the messages about the previous list
	ownNode  string   // ID of the Swarm node behind the socket; "": not known yet
}

// New reads the settings. The Lister writes to messages what it skips, and why it fails.
func New(path string, messages io.Writer) (*Lister, error) {
	s, err := readSettings(path, func(text string) { fmt.Fprintln(messages, "ipvsd: warning: "+text) })
	if err != nil {
		return nil, err
	}
	return &Lister{settings: s, messages: messages}, nil
}

// List returns the current list in Prometheus' format file_sd.
func (o *Lister) List(ctx context.Context) ([]byte, error) {
	var l list
	if err := sources[o.source].find(o, ctx, &l); err != nil {
		return nil, err
	}
	o.report(append(l.skipped, l.warnings...)...)
	return l.encode()
}

// Follow writes the list to a file at each interval, until ctx ends. While there is no list, it removes
// the file: the director then keeps its real servers and reports the source.
func (o *Lister) Follow(ctx context.Context, file string) {
	for {
		data, err := o.List(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			err = safefile.WriteFile(file, data, 0o644)
		}
		if err != nil {
			if stays := os.Remove(file); stays != nil && !errors.Is(stays, fs.ErrNotExist) {
				err = fmt.Errorf("%w; %w", err, stays)
			}
			o.report("cannot update the list of real servers: " + err.Error())
		}
		select {
		case <-time.After(o.interval):
		case <-ctx.Done():
			return
		}
	}
}

// report writes the messages that are new since the previous list.
func (o *Lister) report(messages ...string) {
	for _, m := range messages {
		if !slices.Contains(o.reported, m) {
			fmt.Fprintln(o.messages, "ipvsd: "+m)
		}
	}
	if len(messages) == 0 && len(o.reported) > 0 {
		fmt.Fprintln(o.messages, "ipvsd: the list has no problem any more")
	}
	o.reported = messages
}
