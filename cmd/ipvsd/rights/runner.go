package rights

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// Runner decides with whose rights a command runs the checks of a file. The zero value knows no running director.
type Runner struct {
	Foreign bool    // the file is ldirectord's or keepalived's, whose daemons are root
	Author  *Author // whose rights root takes; nil: only root can change the file and its checks

	running *identity
}

// NewRunner looks for a director at a control socket. Call it before the author's Become: an author
// who is that director's user gets its groups and capabilities.
func NewRunner(socket string, author *Author) *Runner {
	r := &Runner{running: runningDirector(socket)}
	r.setAuthor(author)
	return r
}

func (r *Runner) setAuthor(a *Author) {
	r.Author = a
	if a == nil || a.UID == nobody { // which stands for several users
		return
	}
	if r.running != nil && r.running.UID == a.UID {
		a.running = r.running
	}
}

// Options are for a command that does more than run checks.
type Options struct {
	Writers safefile.Writers // others who decide what the checks are
	Network bool             // see Author.Network
}

// Become gives up root's rights for the first of these:
//
//  1. those of the users who can change a program of the checks, or put a link in the place of a secret;
//  2. those of the running director;
//  3. if the checks have a program, those that a director with this file would get.
//
// A process that is not root, or no longer, keeps its rights. The note is for the operator, and may be empty.
func (r *Runner) Become(ctx context.Context, checks Checks, o Options) (note string, _ error) {
	if os.Geteuid() != 0 {
		return "", nil
	}
	if writers := slices.Concat(o.Writers, checks.Writers()); len(writers) > 0 {
		r.setAuthor(authorOf(writers))
		r.Author.Network = o.Network
		if r.Author.running == nil {
			note = r.Author.String()
		}
		return note, r.Author.Become()
	}
	if builtWithCgo() && !checks.haveProgram() { // ping and marks would lose their capabilities, see onAllThreads
		return "", nil
	}
	director := r.running
	if director == nil && !r.Foreign && checks.haveProgram() {
		director = expectedDirector(Unit(ctx))
	}
	if director == nil || director.UID == 0 {
		return "", nil
	}
	if err := director.become(); err != nil {
		return "", fmt.Errorf("take the rights of the director's user %s: %v", director.Name, err)
	}
	if r.running == nil {
		note = fmt.Sprintf("the checks run as the user %s, as in ipvsd.service", director.Name)
	}
	return note, nil
}

// Undecidable says, after Become, why this process can't know the running director's result of a check, or returns nil.
// With other rights, a program may have another result, and leave files that make it fail for the director.
func (r *Runner) Undecidable(s checker.Spec) error {
	sameUser := r.running != nil && r.running.UID == os.Geteuid()
	switch {
	case sameUser && !r.Author.Limited():
		return nil
	case s.Command != "":
		return errors.New("its program needs the director's rights")
	}
	return Checks{s: true}.Usable()
}
