package doctor

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// answerWith makes birdc and vtysh print $OUTPUT for every question.
func answerWith(f *testing.F) {
	dir := f.TempDir()
	for _, name := range []string{"birdc", "vtysh"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\nprintf %s \"$OUTPUT\""), 0o755); err != nil {
			f.Fatal(err)
		}
	}
	f.Setenv("PATH", dir)
}

// FuzzBIRD: an address counts as announced only with a session and a route of its own, and no other text hides these.
func FuzzBIRD(f *testing.F) {
	const session, route = "\nrouter BGP --- up 12:00:00 Established \n", "\n192.0.2.105/32 unicast [direct1] * (240)\n"
	f.Add(session + route)
	f.Add("router OSPF master4 up 12:00:00 Alone\n192.0.2.105/32 unicast")
	f.Add(session + "192.0.2.10/32 unicast\n2001:db8::1050/128 unicast\n")
	answerWith(f)
	f.Fuzz(func(t *testing.T, output string) {
		output = strings.ReplaceAll(output[:min(len(output), 1000)], "\x00", "")
		for _, text := range []string{output, output + session + route} {
			t.Setenv("OUTPUT", text)
			var d RoutingDaemon
			d.bird(t.Context(), text, []netip.Addr{vip4, vip6})
			for _, a := range []netip.Addr{vip4, vip6} {
				possible := d.Sessions && strings.Contains(text, netip.PrefixFrom(a, a.BitLen()).String())
				if !possible && !slices.Contains(d.Missing, a) {
					t.Errorf("%s counts as announced: %q", a, text)
				}
			}
			if text != output && (!d.Sessions || slices.Contains(d.Missing, vip4)) {
				t.Errorf("%+v for %q", d, text)
			}
		}
	})
}

// FuzzFRR: without the words for them, there is neither a session nor an announcement.
func FuzzFRR(f *testing.F) {
	f.Add(`{"peers":{"192.0.2.1":{"state":"Established"}}, "advertisedTo":{}}`)
	f.Add(`{"state":"Active"} Link State ID: 192.0.2.10 (External Network Number)`)
	f.Add(`{"state":"Full/DR"} c 2001:db8::105/128 0.0.0.1`)
	answerWith(f)
	f.Fuzz(func(t *testing.T, output string) {
		output = strings.ReplaceAll(output[:min(len(output), 1000)], "\x00", "")
		t.Setenv("OUTPUT", output)
		var d RoutingDaemon
		d.frr(t.Context(), []netip.Addr{vip4, vip6})
		if d.Sessions && !strings.Contains(output, `"Established`) && !strings.Contains(output, `"Full`) {
			t.Errorf("a session in %q", output)
		}
		for _, a := range []netip.Addr{vip4, vip6} {
			byBGP, missing := strings.Contains(output, `"advertisedTo"`), slices.Contains(d.Missing, a)
			possible := byBGP || strings.Contains(output, " "+a.String())
			if (byBGP && missing) || (!possible && !missing) {
				t.Errorf("%s is missing: %t, with %q", a, missing, output)
			}
		}
	})
}
