package conns

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

const endpoints = " C0A80001 D431 C0A80069 0050 C0A80065 1F90 "

func TestParse(t *testing.T) {
	at := netip.MustParseAddrPort
	client, virtual, real := at("192.168.0.1:54321"), at("192.168.0.105:80"), at("192.168.0.101:8080")
	for line, want := range map[string]Entry{
		"TCP" + endpoints + "ESTABLISHED     897\n":      {table.TCP, client, virtual, real, "ESTABLISHED", 897, false, false},
		"TCP" + endpoints + "FIN_WAIT    SYNC       110": {table.TCP, client, virtual, real, "FIN_WAIT", 110, true, false},
		"SCTP" + endpoints + "INIT1       LOCAL       2": {table.SCTP, client, virtual, real, "INIT1", 2, false, false},
		"UDP" + endpoints + "UDP 298 sip 1234":           {table.UDP, client, virtual, real, "UDP", 298, false, true},
		"IP " + endpoints + "NONE 73786976294838206":     {0, client, virtual, real, "NONE", 0, false, false},
		"TCP fd00:0000:0000:0000:0000:0000:0000:0001 D431 fd00::1:5 0050 C0A80065 1F90 SYN_RECV 59": {
			table.TCP, at("[fd00::1]:54321"), at("[fd00::1:5]:80"), real, "SYN_RECV", 59, false, false,
		},
	} {
		if got, ok := Parse(line); !ok || got != want {
			t.Errorf("%q: got %+v, %t; want %+v", line, got, ok, want)
		}
	}
	for _, line := range []string{
		"", "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData",
		"TCP" + endpoints + "ESTABLISHED SYNC", "GRE" + endpoints + "NONE 1", "TCP C0A8 D431 C0A80069 0050 C0A80065 1F90 CLOSE 1",
	} {
		if got, ok := Parse(line); ok {
			t.Errorf("%q: got %+v", line, got)
		}
	}
}

// kernel returns as many whole lines for each read as fit into a page.
type kernel struct{ lines, reads int }

const exampleLine = "TCP" + endpoints + "ESTABLISHED     897\n"

func (k *kernel) Read(b []byte) (int, error) {
	n := min(k.lines, os.Getpagesize()/len(exampleLine))
	k.lines, k.reads = k.lines-n, k.reads+1
	return copy(b, strings.Repeat(exampleLine, n)), nil
}

func TestReads(t *testing.T) {
	page := os.Getpagesize() / len(exampleLine)
	late, cancel := context.WithCancel(t.Context())
	cancel()
	for _, tt := range []struct {
		name                  string
		ctx                   context.Context
		lines, entries, reads int
		err                   error
	}{
		{"a short list needs one read", t.Context(), 3, 3, 1, nil},
		{"a full page may not be the last", t.Context(), page, page, 2, nil},
		{"a long list", t.Context(), 10*page + 1, 10*page + 1, 11, nil},
		{"a short list after the time limit", late, page + 1, page + 1, 2, nil},
		{"a long list after the time limit", late, 10 * page, minPages * page, minPages, context.Canceled},
	} {
		k, entries, last := &kernel{lines: tt.lines}, 0, error(nil)
		for _, last = range Scan(&pages{ctx: tt.ctx, file: k}) {
			if last == nil {
				entries++
			}
		}
		if entries != tt.entries || k.reads != tt.reads || !errors.Is(last, tt.err) {
			t.Errorf("%s: %d entries in %d reads, %v", tt.name, entries, k.reads, last)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(exampleLine)
	f.Add("TCP fd00::1 D431 fd00::105 0050 fd00::101 0050 ESTABLISHED SYNC 897")
	f.Fuzz(func(t *testing.T, line string) {
		if e, ok := Parse(line); ok && (e.State == "" || e.Left < 0 || !e.Client.IsValid()) {
			t.Errorf("%q: %+v", line, e)
		}
	})
}
