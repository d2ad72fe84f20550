package doctor

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net/netip"

	"github.com/ipvsd/ipvsd/realserver"
)

// question asks for the facts that only root sees. It has no name of a file or a program.
type question struct {
	Sockets []realserver.Socket // find those that conflict with these
	PID     int                 // of the director
	Routed  bool                // ask the routing daemon
	Held    []netip.Addr        // whether it announces these
	Do      Action              // instead of all that
}

// answer has the facts for a question, or the result of its action.
type answer struct {
	Processes      []Process
	DropIn         bool
	Keepalived     keepalivedFacts
	KubeProxy      kubeProxyFacts
	Listeners      []Listener
	Routing        *RoutingDaemon
	Node           *realserver.Report
	Unknown, Blind []string

	Done   Action
	Failed string
}

// RootHelper is the connection to a process that runs [Sources.HelpAsRoot]. A doctor that has given
// up root's rights, because another user can change the configuration, leaves root's work to it.
type RootHelper struct {
	FTP bool // it may load the module for FTP, which changes what other virtual services do

	questions *gob.Encoder
	answers   *gob.Decoder
}

// NewRootHelper returns a RootHelper for the input and the output of the process.
func NewRootHelper(input io.Writer, output io.Reader) *RootHelper {
	return &RootHelper{questions: gob.NewEncoder(input), answers: gob.NewDecoder(output)}
}

func (h *RootHelper) ask(q question) (a answer, err error) {
	if err = h.questions.Encode(q); err == nil {
		err = h.answers.Decode(&a)
	}
	if err != nil {
		return a, fmt.Errorf("ask the root helper process: %v", err)
	}
	return a, nil
}

func (h *RootHelper) do(action Action) (Action, error) {
	a, err := h.ask(question{Do: action})
	if a.Failed != "" {
		err = errors.New(a.Failed)
	}
	return a.Done, err
}

// forRoot reports whether root does an action for another user's file. No file can change what these do.
func forRoot(a Action, ftp bool) bool {
	return a == Action{Op: LoadModule, Name: "ip_vs"} || a == Action{Op: RepairNode} || ftp && a == Action{Op: keepModule, Name: ftpModule}
}

// HelpAsRoot answers the questions of a [RootHelper] until its input ends.
func (s Sources) HelpAsRoot(ctx context.Context, input io.Reader, output io.Writer) error {
	questions, answers := gob.NewDecoder(input), gob.NewEncoder(output)
	for {
		var q question
		if err := questions.Decode(&q); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var a answer
		var err error
		switch {
		case q.Do == Action{}:
			a = s.answer(ctx, q)
		case forRoot(q.Do, true):
			a.Done, err = s.Do(q.Do)
		default:
			err = fmt.Errorf("%s: not run as root, because another user can change the configuration file", q.Do)
		}
		if err != nil {
			a.Failed = err.Error()
		}
		if err := answers.Encode(a); err != nil {
			return err
		}
	}
}

func (s Sources) answer(ctx context.Context, q question) answer {
	f := Facts{PID: q.PID}
	s.processes(&f)
	listeners := s.listeners(&f, q.Sockets)
	if q.Routed {
		f.routingDaemon(ctx, q.Held)
	}
	s.node(&f)
	return answer{
		Processes: f.Processes, DropIn: f.dropIn, Keepalived: s.keepalived(f.Processes), KubeProxy: s.kubeProxy(f.Processes),
		Listeners: listeners, Routing: f.Routing, Node: f.Node, Unknown: f.Unknown, Blind: f.Blind,
	}
}

// rootsFacts reads the facts that only root sees completely.
func (s Sources) rootsFacts(ctx context.Context, f *Facts) {
	q := question{Sockets: f.wantedSockets(), PID: f.PID}
	q.Held, q.Routed = f.routedAndHeld()
	var a answer
	var err error
	if s.Root == nil {
		a = s.answer(ctx, q)
	} else if a, err = s.Root.ask(q); err != nil {
		f.unknown("other programs and the real server setup", err, "owner", "owner-note", "address-owner", routingCheck, "node", "node-note")
	}
	f.Processes, f.Listeners, f.Routing, f.Node = a.Processes, a.Listeners, a.Routing, a.Node
	f.dropIn, f.keepalived, f.kubeProxy = a.DropIn, a.Keepalived, a.KubeProxy
	f.Unknown, f.Blind = append(f.Unknown, a.Unknown...), append(f.Blind, a.Blind...)
}
