package gossip

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

func TestStreamKeys(t *testing.T) {
	old, next := Key{1}, Key{2}
	for _, tt := range []struct {
		name           string
		client, server []Key
		want           bool
	}{
		{"the same key", []Key{old}, []Key{old}, true},
		{"in the middle of a rotation", []Key{next, old}, []Key{old, next}, true},
		{"an insecure cluster", nil, nil, true},
		{"another key", []Key{old}, []Key{next}, false},
		{"a client without a key", nil, []Key{old}, false},
		{"a client that knows the server, but is unknown", []Key{old, next}, []Key{next}, false},
		{"a server that knows the client, but is unknown", []Key{old}, []Key{next, old}, false},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			config, _ := streamConfig("server", tt.server)
			if c, err := tls.NewListener(l, config).Accept(); err == nil {
				_, _ = io.WriteString(c, "connections")
				c.Close()
			}
		}()
		var got []byte
		config, _ := streamConfig("client", tt.client)
		if c, err := tls.Dial("tcp", l.Addr().String(), config); err == nil {
			got, _ = io.ReadAll(c)
			c.Close()
		}
		<-done
		l.Close()
		if (len(got) > 0) != tt.want {
			t.Errorf("%s: got %q", tt.name, got)
		}
	}
}
