package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/reload/rollout"
	"github.com/ipvsd/ipvsd/director/status"
)

// Commands has the functions that carry out the operator's commands. Each
// command is a POST request on the control socket.
type Commands struct {
	Apply, Confirm, Rollback func(context.Context, reload.Request) (reload.Result, error)

	// OverrideAll handles drain, disable and enable. Serving is for `ipvsd enable --wait`.
	OverrideAll func(context.Context, override.Action, override.Batch) override.Response
	Serving     func(context.Context, override.Batch) override.Serving
	// ChangeReal handles `ipvsd real`. uid is the user who sent the request.
	ChangeReal func(ctx context.Context, q override.RealRequest, uid int) override.Response

	// Probe runs health checks, writes what was sent and received, and returns the
	// number of real servers that are not healthy.
	Probe func(context.Context, ProbeRequest, io.Writer) (unhealthy int, err error)

	// FindClient searches the kernel's connections for a client, for at most the given time.
	FindClient func(context.Context, netip.AddrPort, time.Duration) (status.Client, error)
	// ListClients does that for the busiest clients of real servers.
	ListClients func(context.Context, []netip.AddrPort, time.Duration) (status.Clients, error)

	// Facts returns what `ipvsd plan` needs to know of the director.
	Facts func(context.Context) ([]byte, error)

	// Doctor repeats the director's own run of the doctor.
	Doctor func(context.Context) error

	// Without a cluster, these are nil.
	ApplyAll func(context.Context, rollout.Request) (reload.Result, error)
	Move     func(context.Context, FailoverRequest) (status.FailoverResult, error)
	Losses   func(context.Context, FailoverRequest) (warning string)
	Unpin    func(context.Context) error
	Rotate   func(ctx context.Context, anew bool) (gossip.Rotation, error)
	Withdraw func(context.Context, override.DirectorRequest) override.DirectorResponse
}

// singleRequest is a batch for one real server.
type singleRequest struct {
	override.Request
	Keep *uint16 `json:"keep"`
}

// ProbeRequest is the request of `ipvsd probe`.
type ProbeRequest struct {
	Virtual string `json:"virtual"`
	Real    string `json:"real"` // "": all real servers of the virtual service
}

// FailoverRequest is the request of `ipvsd failover`.
type FailoverRequest struct {
	Group string `json:"group"`           // "": all groups
	To    string `json:"to"`              // "": the best available director
	Force bool   `json:"force,omitempty"` // move although that director would serve less, and don't take the addresses back

	Lossless bool `json:"lossless,omitempty"` // move only if no connection breaks; send it with Client.Failover
}

// losslessPath is /v1/failover with Lossless.
const losslessPath = "/v1/failover/lossless"

// RotateRequest is the request of `ipvsd cluster rotate`.
type RotateRequest struct {
	Anew bool `json:"anew"`
}

// Register adds the handlers of all commands to mux.
func (c Commands) Register(mux *http.ServeMux) {
	mux.Handle("POST /v1/apply", handleReload(c.Apply))
	mux.Handle("POST /v1/confirm", handleReload(c.Confirm))
	mux.Handle("POST /v1/rollback", handleReload(c.Rollback))
	mux.HandleFunc("POST /v1/probe", c.serveProbe)
	if c.Facts != nil {
		mux.Handle("POST /v1/facts", handleJSON(func(ctx context.Context, _ struct{}) ([]byte, error) {
			ctx, cancel := context.WithTimeout(ctx, kernelTimeout)
			defer cancel()
			return c.Facts(ctx)
		}))
	}
	if c.Doctor != nil {
		mux.Handle("POST /v1/doctor", handleJSON(func(ctx context.Context, _ struct{}) (struct{}, error) {
			ctx, cancel := context.WithTimeout(ctx, kernelTimeout)
			defer cancel()
			return struct{}{}, c.Doctor(ctx)
		}))
	}
	if c.FindClient != nil {
		mux.HandleFunc("POST /v1/client", c.serveFindClient)
	}
	if c.ListClients != nil {
		mux.HandleFunc("POST /v1/clients", c.serveListClients)
	}
	for _, action := range []override.Action{override.Drain, override.Disable, override.Enable} {
		batch := func(ctx context.Context, b override.Batch) (override.Response, error) {
			if err := checkBatch(action, b); err != nil {
				return override.Response{}, err
			}
			ctx, cancel := context.WithTimeout(ctx, overrideTimeout)
			defer cancel()
			return c.OverrideAll(ctx, action, b), nil
		}
		mux.Handle("POST /v1/"+string(action), handleJSON(func(ctx context.Context, q singleRequest) (override.Response, error) {
			return batch(ctx, override.Batch{Requests: []override.Request{q.Request}, Keep: q.Keep})
		}))
		mux.Handle("POST /v1/"+string(action)+"/batch", handleLarge(maxBatch, batch))
	}
	if c.Serving != nil {
		mux.Handle("POST /v1/serving", handleLarge(maxBatch, func(ctx context.Context, b override.Batch) (override.Serving, error) {
			ctx, cancel := context.WithTimeout(ctx, overrideTimeout)
			defer cancel()
			return c.Serving(ctx, b), checkBatch(override.Enable, b)
		}))
	}
	for _, action := range []override.Action{override.AddReal, override.SetReal, override.RemoveReal} {
		mux.Handle("POST /v1/real/"+string(action), handleJSON(func(ctx context.Context, q override.RealRequest) (override.Response, error) {
			q.Action = action
			ctx, cancel := context.WithTimeout(ctx, overrideTimeout)
			defer cancel()
			return c.ChangeReal(ctx, q, uidOf(ctx)), nil
		}))
	}
	if c.Move == nil {
		alone := handleLarge(maxFile, func(context.Context, json.RawMessage) (any, error) {
			return nil, errors.New("this director is not in a cluster: its configuration has no [cluster]")
		})
		for _, path := range []string{"apply/all", "failover", "failover/losses", "failover/unpin", "cluster/rotate", string(override.Withdraw), string(override.Announce)} {
			mux.Handle("POST /v1/"+path, alone)
		}
		mux.Handle("POST "+losslessPath, alone)
		return
	}
	mux.HandleFunc("POST /v1/apply/all", c.serveApplyAll)
	mux.Handle("POST /v1/failover", handleSlow(moveTimeout, c.Move))
	mux.Handle("POST "+losslessPath, handleSlow(moveTimeout, func(ctx context.Context, q FailoverRequest) (status.FailoverResult, error) {
		q.Lossless = true
		return c.Move(ctx, q)
	}))
	mux.Handle("POST /v1/failover/losses", handleJSON(func(ctx context.Context, q FailoverRequest) (string, error) {
		return c.Losses(ctx, q), nil
	}))
	mux.Handle("POST /v1/failover/unpin", handleJSON(func(ctx context.Context, _ struct{}) (struct{}, error) {
		return struct{}{}, c.Unpin(ctx)
	}))
	mux.Handle("POST /v1/cluster/rotate", handleJSON(func(ctx context.Context, q RotateRequest) (gossip.Rotation, error) {
		return c.Rotate(ctx, q.Anew)
	}))
	for _, action := range []override.Action{override.Withdraw, override.Announce} {
		do := func(ctx context.Context, q override.DirectorRequest) (override.DirectorResponse, error) {
			q.Wish = action
			ctx, cancel := context.WithTimeout(ctx, moveTimeout-time.Second)
			defer cancel()
			return c.Withdraw(ctx, q), nil
		}
		mux.Handle("POST /v1/"+string(action), handleSlow(moveTimeout, do))
	}
}

func checkBatch(action override.Action, b override.Batch) error {
	wrongDeadline := func(q override.Request) bool { return q.Deadline < 0 || q.Deadline > 0 && action != override.Drain }
	switch {
	case len(b.Requests)+len(b.Running) == 0:
		return badRequest("requests: the list is empty")
	case slices.ContainsFunc(b.Requests, wrongDeadline):
		return badRequest("deadline: it must be in the future, and is only possible for a drain")
	case action != override.Drain && slices.ContainsFunc(b.Requests, func(q override.Request) bool { return q.MoveSessions }):
		return badRequest("move_sessions: it is only possible for a drain")
	case action == override.Enable && (b.Keeps() || b.Running != nil):
		return badRequest("keep: it is only possible for a drain or disable")
	}
	return nil
}

// overrideTimeout must be shorter than the client's timeout.
const overrideTimeout = 8 * time.Second

// moveTimeout is the time for a request that moves addresses, looks at the clients, and may move them back.
const moveTimeout = time.Minute

// handleSlow is handleJSON for a request that has its own time limit.
func handleSlow[Request, Result any](limit time.Duration, do func(context.Context, Request) (Result, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(limit))
		handleJSON(do).ServeHTTP(w, r)
	})
}

// Limits of a request's body.
const (
	maxRequest = 4 << 10
	maxBatch   = 1 << 20
	maxFile    = 2 * rollout.MaxText // of `ipvsd apply --all`: the file in JSON
)

// serveApplyAll changes the file of all directors. That takes longer than other
// requests.
func (c Commands) serveApplyAll(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(rollout.Timeout))
	handleLarge(maxFile, func(ctx context.Context, q rollout.Request) (reload.Result, error) {
		if err := checkConfirm(q.Request); err != nil {
			return reload.Result{}, err
		}
		q.UID = uidOf(ctx)
		return c.ApplyAll(ctx, q)
	}).ServeHTTP(w, r)
}

func checkConfirm(q reload.Request) error {
	if q.Confirm < 0 || q.Confirm > reload.MaxTrial {
		return badRequest(fmt.Sprintf("confirm: at most %v", reload.MaxTrial))
	}
	return nil
}

func handleReload(do func(context.Context, reload.Request) (reload.Result, error)) http.Handler {
	return handleSlow(reload.Timeout, func(ctx context.Context, q reload.Request) (reload.Result, error) {
		if err := checkConfirm(q); err != nil {
			return reload.Result{}, err
		}
		return do(ctx, q)
	})
}

// The HTTP trailers that follow the transcript of `ipvsd probe`.
const (
	trailerUnhealthy = "Ipvsd-Sick"  // number of real servers that are not healthy
	trailerError     = "Ipvsd-Error" // why the remaining checks did not run
)

func (c Commands) serveProbe(w http.ResponseWriter, r *http.Request) {
	var q ProbeRequest
	if !decodeRequest(w, r, maxRequest, &q) {
		return
	}
	w.Header().Set("Trailer", trailerUnhealthy+", "+trailerError)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(http.StatusOK)
	unhealthy, err := c.Probe(r.Context(), q, flushWriter{w})
	extendDeadline(w) // for the trailer
	if err != nil {
		w.Header().Set(trailerError, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	w.Header().Set(trailerUnhealthy, strconv.Itoa(unhealthy))
}

// extendDeadline extends the time limit for the next write. The checks together
// can take longer than the server's time limit for a request, but a client that
// does not read must not keep its connection.
func extendDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
}

// flushWriter sends each line immediately.
type flushWriter struct{ w http.ResponseWriter }

func (f flushWriter) Write(b []byte) (int, error) {
	extendDeadline(f.w)
	n, err := f.w.Write(b)
	return n, errors.Join(err, http.NewResponseController(f.w).Flush())
}

type badRequest string

func (b badRequest) Error() string { return string(b) }

// handleJSON returns a handler that decodes the request, calls do, and writes
// the result or the error.
func handleJSON[Request, Result any](do func(context.Context, Request) (Result, error)) http.Handler {
	return handleLarge(maxRequest, do)
}

// handleLarge is like handleJSON, with another limit for the request's body.
func handleLarge[Request, Result any](limit int64, do func(context.Context, Request) (Result, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q Request
		if !decodeRequest(w, r, limit, &q) {
			return
		}
		result, err := do(r.Context(), q)
		if err != nil {
			code := http.StatusConflict
			if _, bad := errors.AsType[badRequest](err); bad {
				code = http.StatusBadRequest
			}
			http.Error(w, err.Error(), code)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // an error only means that the client has disconnected
	})
}

// decodeRequest decodes the request body. If it is invalid, it writes an error
// response and returns false. It also returns false if nobody waits for the response.
func decodeRequest(w http.ResponseWriter, r *http.Request, limit int64, q any) bool {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, limit)).Decode(q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return false
	}
	return !clientHasLeft(r.Context())
}
