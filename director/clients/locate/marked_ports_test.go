package locate

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestPortsTellMarksApart: the kernel's list has no marks, and both virtual services have the same real server.
func TestPortsTellMarksApart(t *testing.T) {
	cfg, _, err := config.Parse("f", []byte(`virtual = [
		{ name = "web", address = "10.0.0.1:80,443", fwmark = 1, real = ["10.0.0.2"] },
		{ name = "mail", address = "10.0.0.1:25,587", fwmark = 2, real = ["10.0.0.2"] }]`))
	if err != nil {
		t.Fatal(err)
	}
	s := search(table.Service{}, 1)
	for _, v := range cfg.Virtuals {
		s.Names[v.Service.ServiceKey], s.Marked = v.Name, append(s.Marked, &v)
	}
	got := s.Run(conns.Scan(strings.NewReader("TCP 0A000009 0400 0A000001 0019 0A000002 0019 ESTABLISHED 800\n"))).Services
	if len(got) != 1 || got[0].Virtual != "mail" {
		t.Errorf("got %+v, want a connection to mail", got)
	}
}
