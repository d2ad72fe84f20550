package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Rotation is the result of Rotate.
type Rotation struct {
	Key       string         `json:"key"` // fingerprint of the new key; "": the rotation stopped before there was one
	Done      bool           `json:"done"`
	Steps     []RotationStep `json:"steps"`            // each director's result for each step
	StoppedAt string         `json:"stands,omitempty"` // where the rotation stopped and what to do; "": it is done
}

// RotationStep is the result of one step on one director.
type RotationStep struct {
	Step     string `json:"step"` // ready, install, use, drop
	Director string `json:"director"`
	OK       bool   `json:"ok"`
	Text     string `json:"text,omitempty"` // why the step failed
}

const (
	// stepLimit is the time that the directors have for one step.
	stepLimit = 1500 * time.Millisecond
	// settle is how long messages that are encrypted with the old key may still
	// be in transit.
	settle = time.Second
)

// rotationLeader is a rotation that this director coordinates.
type rotationLeader struct {
	*Gossip
	key     Key
	restart bool
	others  []string
	stands  map[string]keyState
	Rotation
}

// Rotate changes the cluster's key: all directors install a new key, then all
// use it, then all drop the others. A step begins only when every director has
// finished the one before, so any two directors can always decrypt each other's
// messages. If a director doesn't answer or refuses, the rotation stops. This
// is safe: call Rotate again, on any director, to continue. With anew, Rotate
// starts over with another key.
func (g *Gossip) Rotate(ctx context.Context, anew bool) (Rotation, error) {
	if !g.rotating.TryLock() {
		return Rotation{}, errors.New("another key rotation is running")
	}
	defer g.rotating.Unlock()
	if g.list.Load() == nil {
		return Rotation{}, fmt.Errorf("the cluster isn't running: cannot listen on %v", g.opts.Listen)
	}
	r := &rotationLeader{Gossip: g, restart: anew, stands: map[string]keyState{}}
	r.Steps = []RotationStep{}
	r.StoppedAt = r.run(ctx)
	r.Done = r.StoppedAt == ""
	return r.Rotation, nil
}

// run carries out the rotation. It returns where the rotation stopped and what
// to do, or "" if it is done.
func (r *rotationLeader) run(ctx context.Context) string {
	if absent := r.findOthers(); absent != "" {
		return "Nothing was changed: " + absent + ". Run it again when every director of [cluster] join is alive."
	}
	if bad := r.step(ctx, stepReady, r.all()); bad != "" {
		return "Nothing was changed: " + bad + ". Fix that and run it again."
	}
	if problem := r.choose(); problem != "" {
		return "Nothing was changed: " + problem
	}
	// Start with this director: then it has the key and can continue, whatever
	// happens.
	if bad := r.step(ctx, stepInstall, []string{r.opts.Name}); bad != "" {
		return "Nothing was changed: " + bad + ". Fix that and run it again."
	}
	if bad := r.step(ctx, stepInstall, r.others); bad != "" {
		return fmt.Sprintf("Not every director has the new key %s yet, and none uses it: %s. The cluster keeps working; run it again to continue.", r.Key, bad)
	}
	if bad := r.step(ctx, stepUse, r.all()); bad != "" {
		return fmt.Sprintf("Every director has both keys, but not every one uses %s yet: %s. The cluster keeps working; run it again to continue.", r.Key, bad)
	}
	if !worker.Sleep(ctx, settle) {
		return fmt.Sprintf("Interrupted: every director uses %s and still accepts the old key. Run it again to continue.", r.Key)
	}
	// This director drops the old key last: until all others have done so, its
	// key file records the rotation.
	bad := r.step(ctx, stepDrop, r.others)
	if bad == "" {
		bad = r.step(ctx, stepDrop, []string{r.opts.Name})
	}
	if bad != "" {
		return fmt.Sprintf("Every director uses %s, but not every one has removed the old key yet: %s. Run it again to continue.", r.Key, bad)
	}
	return ""
}

func (r *rotationLeader) all() []string { return append(slices.Clone(r.others), r.opts.Name) }

// findOthers collects the other directors that take part: all that are
// configured or have joined. It returns a description of those that are
// missing, or "".
func (r *rotationLeader) findOthers() (absent string) {
	var gone []string
	for _, m := range r.Members() {
		switch {
		case m.Self:
		case m.joined():
			r.others = append(r.others, m.Name)
		case m.Configured && m.Name == "":
			gone = append(gone, fmt.Sprintf("the director at %v was never seen", m.Addr))
		case m.Configured:
			gone = append(gone, fmt.Sprintf("%s is %v", m.Name, m.State))
		}
	}
	return strings.Join(gone, ", ")
}

// step requests a step from several directors at the same time. It returns the
// errors, or "".
func (r *rotationLeader) step(ctx context.Context, step string, directors []string) (bad string) {
	stands, errs := make([]keyState, len(directors)), make([]error, len(directors))
	var wg sync.WaitGroup
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	for i, name := range directors {
		wg.Go(func() { stands[i], errs[i] = r.runStep(ctx, step, name) })
	}
	wg.Wait()
	var failed []string
	for i, name := range directors {
		if step == stepReady {
			r.stands[name] = stands[i]
		}
		s := RotationStep{Step: step, Director: name, OK: errs[i] == nil}
		if !s.OK {
			text := errs[i].Error()
			failed = append(failed, text)
			s.Text = strings.TrimPrefix(strings.TrimPrefix(text, name+": "), name+" ")
		}
		r.Steps = append(r.Steps, s)
	}
	return strings.Join(failed, "; ")
}

// runStep carries out a step on one director, this one included.
func (r *rotationLeader) runStep(ctx context.Context, step, name string) (s keyState, err error) {
	q := append([]byte{step[0]}, r.Key...)
	if step == stepInstall {
		sealed, err := r.rotation.seal(r.stands[name].to, r.key, r.restart)
		if err != nil {
			return s, fmt.Errorf("%s: %v", name, err)
		}
		q = append(q[:1], sealed...)
	}
	var a []byte
	if name == r.opts.Name {
		a = r.rotation.reply(request{from: name, body: q})
	} else if a, err = r.ask(ctx, name, topicKeys, q); err != nil {
		return s, err
	}
	if len(a) == 0 || a[0] != done {
		return s, fmt.Errorf("%s: %s", name, a[min(1, len(a)):])
	}
	if step == stepReady {
		if s, err = decodeKeyState(a[1:]); err != nil {
			return s, fmt.Errorf("%s sent an unreadable answer (%v); does it run a different version of ipvsd?", name, err)
		}
	}
	return s, nil
}

// choose sets the key: that of an unfinished rotation, or a new one.
func (r *rotationLeader) choose() (problem string) {
	next := map[string][]string{}
	for _, name := range r.all() {
		if n := r.stands[name].next; n != "" && !r.restart {
			next[n] = append(next[n], name)
		}
	}
	if len(next) > 1 {
		return "two rotations were started and neither is finished. `ipvsd cluster rotate --anew` replaces both by a new one."
	}
	r.key = newKey()
	for n, names := range next {
		own, err := r.rotation.ring.readMatchingFile()
		key, ok := own.find(n)
		if err != nil || !ok {
			return fmt.Sprintf("an unfinished rotation has not reached this director. Run it on %s, or `ipvsd cluster rotate --anew` here.", strings.Join(names, " or "))
		}
		r.key = key
	}
	r.Key = r.key.String()
	return ""
}
