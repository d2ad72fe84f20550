package status

// Client is what a director's kernel knows about one client, for `ipvsd explain`.
type Client struct {
	Services []ClientService `json:"services"`
	Others   int             `json:"others"` // number of virtual services of the client's family that are left out
	Search
}

// Clients are the clients of a real server, for `ipvsd explain`.
type Clients struct {
	Busiest []ServerClient `json:"busiest"`
	Others  int            `json:"others"` // number of clients that were found and are left out

	// Handshakes is the number of unfinished ones. Their sources may be forged, so they count for no client.
	Handshakes int `json:"handshakes,omitempty"`

	// Uncounted is the number of connections and sticky sessions of further clients, which were too many to tell apart.
	Uncounted int `json:"uncounted,omitempty"`

	Search
}

// ServerClient is one client of a real server.
type ServerClient struct {
	Client      string `json:"client"`      // an address, or the network that shares a sticky session
	Connections int    `json:"connections"` // established ones and UDP flows
	Sessions    int    `json:"sticky_sessions"`
}

// Search says how much of the connection table was searched.
type Search struct {
	Read       int    `json:"read"`                 // number of entries of the kernel's table that were searched
	Incomplete string `json:"incomplete,omitempty"` // why the other entries were not

	// Approximate says that the kernel's list was too slow, so entries came from connection sync. That has no
	// handshakes, and may have connections that have ended.
	Approximate bool `json:"approximate,omitempty"`
}

// What decides where a client's next connection goes.
const (
	ByPersistence = "persistence"
	ByHash        = "hash"
	ByHashOfPort  = "hash_of_port" // the request lacks the client's port
	ByUnknownHash = "unknown_hash" // the director can't compute the kernel's hash table
	ByScheduler   = "scheduler"    // whose choice doesn't depend on the client
	ByEngine      = "engine"       // a persistence engine, which reads the packets
)

// ClientService is a client of one virtual service.
type ClientService struct {
	Virtual     string              `json:"virtual,omitempty"` // name; empty if the connections belong to none of the director's services
	Service     string              `json:"service"`
	Scheduler   string              `json:"scheduler,omitempty"`
	Timeout     int                 `json:"timeout,omitempty"` // of persistence, in seconds
	Connections []ClientConnections `json:"connections,omitempty"`
	Persistence *ClientPersistence  `json:"persistence,omitempty"`

	Why     string `json:"why,omitempty"`     // what decides about the next connection
	Next    string `json:"next,omitempty"`    // real server that gets it; with the reason hash, empty means that it is refused
	Skipped string `json:"skipped,omitempty"` // real server that the hash chooses, but that has weight 0
}

// ClientConnections are a client's connections with the same real server and state.
type ClientConnections struct {
	Real    string   `json:"real"`
	State   string   `json:"state"` // as the kernel names it
	Count   int      `json:"count"`
	Ports   []uint16 `json:"ports"`   // the client's ports of the first few
	Seconds int      `json:"seconds"` // until the last of them expires, if no packet arrives
}

// ClientPersistence is the kernel's persistence template for a client.
type ClientPersistence struct {
	Real    string `json:"real"`
	Network string `json:"network"` // all its clients share the template
	Seconds int    `json:"seconds"` // until it expires, if there is no connection
	Valid   bool   `json:"valid"`   // false: the real server is out of service, so the next connection replaces it
}
