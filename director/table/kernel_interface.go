package table

import (
	"context"
	"errors"
)

// Kernel reads and changes the kernel's IPVS table. All methods are safe for
// concurrent use; reads do not wait for a long Do.
//
// Package director/kernel/ipvs has the real implementation and director/kernel/ipvs/ipvstest one
// in memory. Both pass ipvstest.Contract.
type Kernel interface {
	// Read returns the named virtual services with their real servers and
	// counters, or the whole table if none is named. A named service that does
	// not exist is missing from the result; that is not an error. The result shares
	// memory with later results and must not be changed.
	Read(ctx context.Context, only ...ServiceKey) (Have, error)

	// ReadState returns the same without counters, which is cheaper.
	ReadState(ctx context.Context) (State, error)

	// ReadCounts is like Read for the whole table. It is cheaper, and may leave out all counters but Active and Inactive.
	ReadCounts(ctx context.Context) (Have, error)

	// Do carries out all steps in order. A failed step does not stop the
	// others. The result has one error, or nil, for each step.
	Do(ctx context.Context, steps []Step) []error

	// Timeouts returns the timeouts of connections, or zero if the kernel has no
	// IPVS. SetTimeouts changes those that are not 0.
	Timeouts(ctx context.Context) (Timeouts, error)
	SetTimeouts(ctx context.Context, t Timeouts) error
}

// The errors that a kernel (the real one or the one in memory) returns for a
// step or a read. They are wrapped with the operation and its object.
var (
	// ErrExist means that the service, or the real server in its service, already
	// exists. The plan was based on an old table; read it again.
	ErrExist = errors.New("exists already")
	// ErrNoService means that the step edits or deletes a virtual service that
	// doesn't exist, or adds a real server to one.
	ErrNoService = errors.New("no such virtual service")
	// ErrNoReal means that the step edits or deletes a real server that isn't in
	// its service.
	ErrNoReal = errors.New("no such real server")
	// ErrScheduler means that the kernel has neither the scheduler nor a module for
	// it. The kernel returns the same error for a missing persistence engine.
	ErrScheduler = errors.New("no such scheduler or persistence engine in this kernel")
	// ErrInvalid means that the kernel rejects, silently changes or can't interpret
	// the values of the step. A retry doesn't help.
	ErrInvalid = errors.New("invalid")
	// ErrNoIPVS means that the kernel has no IPVS, and that its module could not be
	// loaded.
	ErrNoIPVS = errors.New("the kernel has no IPVS")
	// ErrPermission means that this process may not read or change the table.
	ErrPermission = errors.New("not permitted")
	// ErrTimeout means that the kernel's response didn't arrive. The step may or
	// may not have been performed; read the table again.
	ErrTimeout = errors.New("no answer from the kernel")
	// ErrReloaded means that the module ip_vs was unloaded and loaded again while
	// this process was running. Only a new process can change the new table.
	ErrReloaded = errors.New("the module ip_vs was reloaded; restart this process")
	// ErrSkipped means that Execute skipped the step, because a step that it
	// depends on failed or because the time was up.
	ErrSkipped = errors.New("skipped")
)
