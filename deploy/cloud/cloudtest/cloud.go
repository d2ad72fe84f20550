// Package cloudtest simulates a cloud for tests of the scripts in deploy/cloud: one public IP address, the API that
// moves it between machines, and the metadata service that tells a machine its ID. Requests that the real API rejects
// are rejected here too: without a token, with a wrong signature, or for an unknown machine.
package cloudtest

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
)

// Kind is the cloud provider whose API is simulated.
type Kind string

const (
	AWS          Kind = "aws"          // EC2's query API with an Elastic IP
	DigitalOcean Kind = "digitalocean" // reserved IP
	Hetzner      Kind = "hetzner"      // floating IP
)

// Fault is a way in which the API fails.
type Fault int

// The faults. Each applies to one request.
const (
	None      Fault = iota // the request succeeds
	Throttled              // too many requests, try again later
	Broken                 // internal error of the cloud
	Hangs                  // no response until the client gives up
	Denied                 // the credentials don't have permission
	Lost                   // the request is carried out, but the response is lost
	Late                   // the move is accepted, but takes effect only after two more queries
)

// The credentials that the API accepts, and the names of role and region.
const (
	Token   = "dop_v1_0123456789abcdef" // DigitalOcean and Hetzner
	Key     = "AKIAIOSFODNN7EXAMPLE"
	Secret  = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	Session = "IQoJb3JpZ2luX2VjEXAMPLE/+=" // session token of the role, which uses the same key
	Role    = "director"
	Region  = "eu-central-1"
)

// Cloud is a simulated cloud. Make it with New.
type Cloud struct {
	kind     Kind
	address  string // ID of the address in the API: allocation ID, IP address or number
	public   string
	machines []string // IDs of the machines in the API: network interfaces, droplets or servers
	moved    func(machine string)

	mu     sync.Mutex
	holder string
	faults []Fault
	late   int    // number of queries until a move takes effect …
	next   string // … and the machine that then gets the address
	asked  []string
	bad    []string

	private   string   // AWS: the private address that has the Elastic IP
	displaced []string // AWS: the machines that have lost their own public address to it
}

// New returns a cloud whose address is not assigned. If moved is not nil, it is
// called each time the address moves to another machine.
func New(kind Kind, address, public string, machines []string, moved func(machine string)) *Cloud {
	return &Cloud{kind: kind, address: address, public: public, machines: machines, moved: moved}
}

// Fail adds faults for the next requests to the API, one for each request.
func (c *Cloud) Fail(faults ...Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = append(c.faults, faults...)
}

// Heal removes the remaining faults.
func (c *Cloud) Heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = nil
}

// Holder returns the machine that has the address, or "".
func (c *Cloud) Holder() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.holder
}

// Give assigns the address to a machine directly, without the API.
func (c *Cloud) Give(machine string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.give(machine)
}

// GiveLate begins a move to a machine, which takes effect after the next query.
func (c *Cloud) GiveLate(machine string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.late, c.next = 1, machine
}

func (c *Cloud) give(machine string) {
	if c.holder == machine {
		return
	}
	c.holder = machine
	if c.moved != nil {
		c.moved(machine)
	}
}

// Asked returns the requests to the API in order, as actions or as methods and
// paths.
func (c *Cloud) Asked() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string(nil), c.asked...)
}

// Bad returns descriptions of the invalid requests.
func (c *Cloud) Bad() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string(nil), c.bad...)
}

func (c *Cloud) refuse(format string, args ...any) {
	c.bad = append(c.bad, fmt.Sprintf(format, args...))
}

// fault returns the fault for the current request and removes it from the list.
func (c *Cloud) fault() (f Fault) {
	if len(c.faults) > 0 {
		f, c.faults = c.faults[0], c.faults[1:]
	}
	return f
}

// question counts a query for the address's holder. A late move takes effect
// after some of them.
func (c *Cloud) question() {
	if c.late == 0 {
		return
	}
	if c.late--; c.late == 0 {
		c.give(c.next)
	}
}

// move moves the address to a machine. It returns false if the response must be
// lost.
func (c *Cloud) move(w http.ResponseWriter, to string, f Fault) bool {
	if f == Late {
		c.late, c.next = 2, to
		return true
	}
	c.give(to)
	if f != Lost {
		return true
	}
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		conn.Close()
	}
	return false
}

type failure struct {
	status        int
	code, message string
}

var failures = map[Kind]map[Fault]failure{
	AWS: {
		Throttled: {503, "RequestLimitExceeded", "Request limit exceeded."},
		Broken:    {500, "InternalError", "An internal error has occurred"},
		Denied:    {403, "UnauthorizedOperation", "You are not authorized to perform this operation."},
	},
	DigitalOcean: {
		Throttled: {429, "too_many_requests", "API Rate limit exceeded."},
		Broken:    {500, "server_error", "Unexpected server-side error"},
		Denied:    {403, "forbidden", "You do not have access for the attempted action."},
	},
	Hetzner: {
		Throttled: {429, "rate_limit_exceeded", "API Rate limit exceeded."},
		Broken:    {500, "server_error", "Unexpected server-side error"},
		Denied:    {403, "forbidden", "You do not have access for the attempted action."},
	},
}

// API returns the handler for the cloud's API.
func (c *Cloud) API() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		query, _ := url.ParseQuery(string(body)) // only EC2 requests have one
		c.mu.Lock()
		defer c.mu.Unlock()
		c.asked = append(c.asked, cmp.Or(query.Get("Action"), r.Method+" "+r.URL.Path))
		f := c.fault()
		e, fails := failures[c.kind][f]
		switch {
		case f == Hangs:
			c.mu.Unlock()
			<-r.Context().Done()
			c.mu.Lock()
		case fails:
			c.fail(w, e)
		case c.kind == AWS:
			c.ec2(w, r, body, query, f)
		default:
			c.rest(w, r, body, f)
		}
	})
}

// fail responds with an error in the format of the API.
func (c *Cloud) fail(w http.ResponseWriter, e failure) {
	format := map[Kind]string{
		AWS:          "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors><RequestID>ea966190-f9aa-478e-9ede-EXAMPLE</RequestID></Response>",
		DigitalOcean: `{"id":"%s","message":"%s"}`,
		Hetzner:      "{\n  \"error\": {\n    \"code\": \"%s\",\n    \"message\": \"%s\",\n    \"details\": {}\n  }\n}\n",
	}[c.kind]
	w.WriteHeader(e.status)
	fmt.Fprintf(w, format, e.code, e.message)
}
