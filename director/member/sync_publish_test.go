package member

import (
	"bytes"
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/connsync/mirror"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestResetEndsConnectionOnce(t *testing.T) {
	at := netip.MustParseAddrPort
	e := conns.Entry{
		Protocol: table.TCP, Client: at("198.51.100.1:4000"), Virtual: at("192.0.2.10:80"), Real: at("10.0.0.1:80"),
		State: "ESTABLISHED", Left: 900,
	}
	service := records.Service{Key: table.ByAddr(table.TCP, e.Virtual), Reals: []table.Real{{Addr: e.Real}}}
	opening := records.NewFilter([]records.Service{service}, []netip.Addr{e.Virtual.Addr()}).Append(nil, e)
	conn, _ := records.ConnOf(e)

	var sent [][]byte
	p := &publisher{mirror: &mirror.Table{}, send: func(list []byte) { sent = append(sent, list) }}
	p.mirror.Init()
	p.publish(opening)
	for range 2 {
		p.End([]records.Conn{conn}, p.NextGeneration())
	}
	if len(sent) != 2 || !bytes.Equal(sent[0], opening) || !bytes.Equal(sent[1], conn.Ending()) {
		t.Errorf("got %x, want the record and one ending", sent)
	}
}
