package realserver

import (
	"net/netip"
	"strings"
	"testing"
)

func TestHiddenAddresses(t *testing.T) {
	dummy, card := Link{Up: true, noARP: true}, Link{Up: true}
	add := func(k *fakeKernel, name string, link Link, prefix string) {
		k.state.Links[name] = link
		k.addConf(name)
		if prefix != "" {
			k.state.Addrs = append(k.state.Addrs, Addr{Prefix: netip.MustParsePrefix(prefix), Link: name})
		}
	}
	service := func(k *fakeKernel) { add(k, "svc0", dummy, "192.168.0.50/32") }
	routed := func(k *fakeKernel) {
		add(k, "veth0", card, "")
		k.state.linkNames[dummyIndex] = "veth0"
		k.addRoutes(route("10.1.0.2/32", "", dummyIndex))
	}
	for _, c := range []struct {
		name    string
		prepare func(*fakeKernel)
		want    string
	}{
		{"dummy", service, "hides 192.168.0.50 on svc0;"},
		{"lo", func(k *fakeKernel) { k.state.Addrs = append(k.state.Addrs, lo("192.168.0.51/32", "")) }, "hides 192.168.0.51 on lo;"},
		{"routed container", routed, "on veth0;"},
		{"plain", func(*fakeKernel) {}, ""},
		{"the VIP", func(k *fakeKernel) { k.state.Addrs = append(k.state.Addrs, lo(firstVIP+"/32", "")) }, ""},
		{"routed address", func(k *fakeKernel) { add(k, "svc0", dummy, "10.96.0.1/32") }, ""},
		{"empty bridge", func(k *fakeKernel) { add(k, "docker0", dummy, "172.17.0.1/16") }, ""},
		{"bridge", func(k *fakeKernel) { add(k, "docker0", card, "172.17.0.1/16") }, ""},
		{"second card", func(k *fakeKernel) { add(k, "eth1", card, "192.168.0.201/24") }, ""},
		{"unused card", func(k *fakeKernel) { add(k, "eth1", card, "") }, ""},
		{"on the card, too", func(k *fakeKernel) { add(k, "svc0", dummy, "192.168.0.101/32") }, ""},
		{"already hidden", func(k *fakeKernel) {
			service(k)
			k.state.Sysctls[conf4("eth0", "arp_ignore")] = "1"
		}, ""},
		{"hidden by its scope", func(k *fakeKernel) {
			service(k)
			k.state.hostScoped = k.state.Addrs[2:]
			k.state.Sysctls[conf4("eth0", "arp_ignore")] = "3"
		}, ""},
		{"proxy ARP", func(k *fakeKernel) {
			routed(k)
			k.state.Sysctls[conf4("veth0", "proxy_arp")] = "1"
		}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t)
			c.prepare(h.kernel)
			for _, h.DryRun = range []bool{true, false} {
				_, note, _ := strings.Cut(h.mustSetUp(t, vips(firstVIP)), "note: arp_ignore")
				if (note == "") != (c.want == "") || !strings.Contains(note, c.want) {
					t.Errorf("dry run %t: got the note %q, want %q", h.DryRun, note, c.want)
				}
			}
		})
	}
}

func TestSetupNamesStaleNeighbors(t *testing.T) {
	for _, c := range []struct {
		name                   string
		hadVIP                 bool
		arpIgnore, arpAnnounce string
		want                   bool
	}{
		{"a new VIP", false, "0", "0", false},
		{"it has answered", true, "0", "2", true},
		{"it has sent the VIP in its requests", true, "1", "0", true},
		{"it was silent", true, "1", "2", false},
	} {
		h := newHost(t)
		h.kernel.state.Sysctls[conf4("all", "arp_ignore")] = c.arpIgnore
		h.kernel.state.Sysctls[conf4("all", "arp_announce")] = c.arpAnnounce
		if c.hadVIP {
			h.kernel.state.Addrs = append(h.kernel.state.Addrs, lo(firstVIP+"/32", ""))
		}
		out := h.mustSetUp(t, vips(firstVIP))
		if got := strings.Contains(out, "arping -U -c 3 -I INTERFACE "+firstVIP); got != c.want {
			t.Errorf("%s: setup advises arping: %t, want %t\n%s", c.name, got, c.want, out)
		}
	}
}
