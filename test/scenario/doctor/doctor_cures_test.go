package doctor

import (
	"errors"
	"fmt"
	"iter"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// cureCase is a fault, and the way in which an operator follows the doctor's cure for it.
type cureCase struct {
	checks string // that find it
	name   string
	only   string // "IPv4" or "IPv6" if the fault doesn't exist with the other one
	hurts  bool   // no client is served before the cure
	stays  bool   // the finding is a note, and the doctor can't see that it was followed

	cause func(*faultyFarm)
	apply func(f *faultyFarm, cure string) // nil: run it as it is printed, where the doctor ran
}

// byEditing follows a cure in words that has the text says.
func byEditing(says, old, now string) func(*faultyFarm, string) {
	return func(f *faultyFarm, cure string) {
		f.quoted(cure, "("+says+")")
		f.edit(old, now)
	}
}

// withConfiguration runs the cure, and then does what ifup would, as the reason of these findings says.
func withConfiguration(f *faultyFarm, cure string) {
	f.paste(f.Host, cure)
	if f.ipv6 {
		f.Host.AddAddr("eth0", "fd00::103/64")
	}
}

// withAdvmss runs the command for the real server, with the rest of its default route.
func withAdvmss(f *faultyFarm, cure string) {
	f.paste(f.server, strings.Replace(f.quoted(cure, "`(ip .*?)`"), "…", "dev eth0", 1))
}

// listenOnBoth replaces the UDP server by one on each address that the cure names.
func listenOnBoth(f *faultyFarm, cure string) {
	f.echo.Close()
	f.server.Echo("udp", f.quoted(cure, `listen on (\S+)`), "web1")
	f.server.Echo("udp", f.quoted(cure, `and on (\S+),`), "web1")
}

// besideClient has a real server with nat that answers the client directly.
func besideClient(f *faultyFarm) {
	f.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
	f.Host.SetSysctl("net.ipv4.conf.eth0.send_redirects", "0")
	f.run(scenario.WebBy("nat", "192.168.0.101", ""))
}

// addVIP does what the manager of the addresses would. With IPv6, the health checks must not get the VIP as their source.
const addVIP = "ip address add 192.168.0.105/24 dev eth0 preferred_lft 0"

func besideKeepalived(conf string) func(*faultyFarm) {
	return func(f *faultyFarm) {
		f.DirectorKeys = scenario.LeaveAddresses
		f.sh(f.Host, addVIP)
		f.run(scenario.WebByDR)
		f.other = f.impersonate("keepalived", "-f", f.Save("keepalived.conf", conf))
		scenario.Says(f.T, strings.Join(scenario.ExamineDirector(f.Director).Unseen, "\n"), "who answers ARP")
	}
}

// onlyVRRP restarts keepalived as the section says that the cure names.
func onlyVRRP(f *faultyFarm, cure string) {
	_, section, _ := strings.Cut(farm.ReadFile(f.T, "../../../docs/doctor.md"), "## "+f.quoted(cure, `see "(.*)" in docs/doctor.md`))
	f.other.Kill()
	f.impersonate("keepalived", "-f", f.Path("keepalived.conf"), f.quoted(section, "keepalived .* start it with `(.*?)`"))
}

const statefulFirewall = `for chain in INPUT FORWARD; do
	iptables -A $chain -p ipv6-icmp -j ACCEPT
	iptables -A $chain -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
	iptables -A $chain -m conntrack --ctstate INVALID -j DROP
	iptables -P $chain DROP
done
iptables -A INPUT -p tcp --dport 80 -j ACCEPT`

var cureCases = []cureCase{
	// These two come first, while no other case has left anything that uses the module.
	{checks: "module", cause: func(f *faultyFarm) {
		f.Write(f.text(scenario.WebByDR))
		f.sh(f.Host, `rmmod $(grep -o '^ip_vs_[a-z_]*' /proc/modules) ip_vs`)
	}, apply: func(f *faultyFarm, cure string) {
		f.paste(f.Host, cure)
		f.run(scenario.WebByDR)
	}},
	{checks: "hash-size", cause: func(f *faultyFarm) {
		f.Host.Private("/etc/modprobe.d")
		f.Write(f.text(scenario.WebByDR))
		f.sh(f.Host, `rmmod $(grep -o '^ip_vs_[a-z_]*' /proc/modules) ip_vs; modprobe ip_vs conn_tab_bits=12`)
	}, apply: func(f *faultyFarm, cure string) {
		f.paste(f.Host, cure+"\nrmmod ip_vs; modprobe ip_vs") // as a reboot does
		f.run(scenario.WebByDR)
	}},

	{
		checks: "file", cause: func(f *faultyFarm) { f.Write(f.text(scenario.WebBy("dr", "192.168.0.101", "sheduler = 1"))) },
		apply: func(f *faultyFarm, cure string) {
			f.run(scenario.WebByDR)
			f.paste(f.Host, f.quoted(cure, "^edit the file; `(.*)`"))
		},
	},
	{
		checks: "undeliverable", cause: func(f *faultyFarm) {
			loopback := map[bool]string{false: "127.0.0.1", true: "::1"}[f.ipv6]
			f.Write(f.text(scenario.WebBy("dr", "192.168.0.101", fmt.Sprintf(`fallback = { address = %q, forward = "nat" }`, loopback))))
		},
		apply: func(f *faultyFarm, cure string) {
			f.run(scenario.WebByDR)
			f.paste(f.Host, f.quoted(cure, "^edit the file; `(.*)`"))
		},
	},
	{
		checks: "scheduler", hurts: true, cause: func(f *faultyFarm) { f.Write(f.text(scenario.WebBy("dr", "192.168.0.101", `scheduler = "twos"`))) },
		apply: func(f *faultyFarm, cure string) {
			f.run(scenario.WebBy("dr", "192.168.0.101", fmt.Sprintf("scheduler = %q", f.quoted(cure, `such as (\w+)`))))
		},
	},
	{checks: "mark-route", hurts: true, cause: transparent("wlc", " -d 203.0.113.0/24")},
	{checks: "mark-route", name: "any address", only: "IPv4", hurts: true, cause: transparent("lblc", "")},
	{checks: "forwarding expire conn-reuse counters", hurts: true, cause: func(f *faultyFarm) {
		f.inside()
		f.run(byHand + scenario.WebBy("nat", "10.0.0.11", `persistence = "1m"`))
		f.sh(f.Host, "sysctl -w net.ipv4.ip_forward=0 net.ipv4.vs.conn_reuse_mode=0 net.ipv4.vs.run_estimation=0")
	}},
	{checks: "backup-only sync key-mode expire", cause: func(f *faultyFarm) {
		f.Host.SetSysctl("net.ipv4.vs.backup_only", "1")
		f.run(byHand + f.alone("the cluster's key") + scenario.WebByDR)
		f.sh(f.Host, "chmod 644 "+f.Dir+"/*key")
	}},
	{checks: "vip-check expire", only: "IPv4", hurts: true, cause: func(f *faultyFarm) {
		f.run(byHand + scenario.WebBy("dr", "192.168.0.101", `check = { type = "connect", path = "vip" }`))
		time.Sleep(5 * time.Second)
	}},
	{checks: "snat forwarding expire", hurts: true, cause: func(f *faultyFarm) {
		f.inside()
		f.sh(f.Host, statefulFirewall)
		f.run(byHand + scenario.WebByNAT)
	}},
	{checks: "changes", hurts: true, cause: func(f *faultyFarm) { // the lab's kernel has no NAT in nftables
		f.sh(f.inside(), "ip route del default")
		f.config = f.text(scenario.WebBy("nat", "10.0.0.11", "snat = true"))
		f.Start(f.config)
		time.Sleep(5 * time.Second)
	}, apply: func(f *faultyFarm, cure string) {
		byEditing("do without snat, and make the director the gateway", "snat = true", "")(f, cure)
		hosts := f.Net.Hosts()
		hosts[len(hosts)-1].Route("default", f.text("10.0.0.1"))
	}},
	{checks: "clients", hurts: true, cause: func(f *faultyFarm) {
		besideClient(f)
		f.Client.Load(f.text("http://192.168.0.105:80/"), lab.Every(500*time.Millisecond))
		time.Sleep(15 * time.Second)
	}, apply: func(f *faultyFarm, cure string) {
		f.quoted(cure, "(make it the gateway of the real servers)")
		f.RouteForNAT()
		time.Sleep(15 * time.Second) // until the director has seen enough clients
	}},
	{checks: "clients", name: "gateway", only: "IPv4", hurts: true, cause: func(f *faultyFarm) {
		f.asGateway("tun")
		f.Client.Load("http://192.168.0.105:80/", lab.Every(500*time.Millisecond))
		time.Sleep(20 * time.Second)
	}, apply: func(f *faultyFarm, cure string) {
		f.paste(f.Host, f.quoted(cure, `is the gateway.*"(sysctl .*)"`))
		time.Sleep(15 * time.Second)
	}},
	{checks: "clients", name: "gateway of a server without the VIP", only: "IPv4", hurts: true, cause: func(f *faultyFarm) {
		f.inside()
		f.run(scenario.WebBy("dr", "10.0.0.11", ""))
		f.Client.Load("http://192.168.0.105:80/", lab.Every(500*time.Millisecond))
		time.Sleep(20 * time.Second)
	}, apply: func(f *faultyFarm, cure string) {
		byEditing("the real server lacks the VIP", "10.0.0.11", "192.168.0.101")(f, cure)
		time.Sleep(15 * time.Second)
	}},
	{checks: "handshake", cause: hangOnce("dr"), apply: setUpServer},
	{checks: "handshake", name: "tunnel", only: "IPv4", cause: hangOnce("tun"), apply: setUpServer},
	{checks: "handshake", name: "nat", only: "IPv6", cause: hangOnce("nat"), apply: func(f *faultyFarm, cure string) {
		f.RouteForNAT()
		setUpServer(f, f.quoted(cure, `the gateway.*"(ipvsd .*)"`))
	}},
	{checks: "gateway", only: "IPv4", hurts: true, cause: func(f *faultyFarm) {
		f.Host.SetSysctl("net.ipv4.ip_forward", "1")
		f.asGateway("dr")
	}},
	{checks: "lro", cause: func(f *faultyFarm) { // a bond without ports stands for the card, because a veth has no LRO
		f.sh(f.Host, "ip link add card up type bond; ethtool -K card lro on")
		f.Write(f.text(strings.Replace(onEth0, "eth0", "card", 1) + scenario.WebByDR))
		f.served = nil
	}},
	{checks: "nat-bypass", hurts: true, cause: besideClient, apply: byEditing(`forward = "dr"`, `"nat"`, `"dr"`)},
	{checks: "redirects forwarding expire", only: "IPv4", cause: func(f *faultyFarm) {
		f.RouteForNAT()
		f.run(byHand + scenario.WebBy("nat", "192.168.0.101", ""))
	}},
	{checks: "redirects-ipv6", only: "IPv6", hurts: true, stays: true, cause: (*faultyFarm).redirectedByIPv6, apply: func(f *faultyFarm, cure string) {
		f.paste(f.server, f.quoted(cure, "`(.*)`"))
	}},
	{checks: "neighbor-table", cause: (*faultyFarm).withManyNeighbors, apply: outsideOfHosts},

	{checks: "firewall", name: "port", hurts: true, cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.sh(f.Host, "iptables -A INPUT -p tcp --dport 80 -j REJECT")
	}},
	{checks: "firewall", name: "policy", hurts: true, cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.sh(f.Host, "iptables -A INPUT -p tcp --sport 80 -j ACCEPT; iptables -P INPUT DROP; ip neigh flush all")
	}},
	{checks: "firewall-close", cause: func(f *faultyFarm) {
		f.sh(f.Host, statefulFirewall)
		f.run(scenario.WebByDR)
	}},
	{checks: "firewall-note", hurts: true, cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.sh(f.Host, "iptables -A INPUT -p tcp --dport 80 ! -s 192.168.0.77 -j DROP")
	}},
	{checks: "tracking", cause: func(f *faultyFarm) {
		f.sh(f.Host, "iptables -A INPUT -p udp -m conntrack --ctstate NEW -j DROP")
		f.run(scenario.WebByDR)
	}},
	{checks: "conntrack-full", hurts: true, cause: func(f *faultyFarm) {
		const limit = "net.netfilter.nf_conntrack_max" // only the first network namespace can set it
		f.sh(f.Host, "iptables -A INPUT -p udp -m conntrack --ctstate NEW -j DROP")
		f.Host.Echo("tcp", ":7", "director")
		f.run(scenario.WebByDR)
		for range 20 {
			f.Client.Hold("tcp", f.text("192.168.0.103:7"), time.Minute)
		}
		before := f.Host.Sysctl(limit)
		f.T.Cleanup(func() { outsideOfHosts(f, "sysctl -w "+limit+"="+before) })
		outsideOfHosts(f, "sysctl -w "+limit+"=20")
	}, apply: outsideOfHosts},

	{checks: "interface", name: "down", hurts: true, cause: func(f *faultyFarm) {
		f.run(onEth0 + scenario.WebByDR)
		f.sh(f.Host, "ip link set eth0 down")
	}, apply: withConfiguration},
	{
		checks: "interface", name: "missing", hurts: true,
		cause: func(f *faultyFarm) { f.run(strings.Replace(onEth0, "eth0", "eth7", 1) + scenario.WebByDR) },
		apply: byEditing("set a different interface", "eth7", "eth0"),
	},
	{checks: "ipv6-off", only: "IPv6", hurts: true, cause: func(f *faultyFarm) {
		f.run(onEth0 + scenario.WebByDR)
		f.Host.SetSysctl("net.ipv6.conf.all.disable_ipv6", "1")
	}, apply: withConfiguration},
	{checks: "subnet-route", hurts: true, cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.sh(f.Host, "ip route del 192.168.0.0/24")
	}},
	{checks: "subnet-route", name: "through a router", hurts: true, cause: func(f *faultyFarm) {
		f.inside()
		f.run(onEth0 + scenario.WebByDR)
		f.sh(f.Host, "ip route del 192.168.0.0/24; ip route add 192.168.0.0/24 via 10.0.0.11 metric 100")
	}},
	{checks: "client-route", hurts: true, cause: func(f *faultyFarm) {
		f.inside()
		f.Host.DelAddr("eth0", f.text("192.168.0.103/24"))
		f.run(onEth0 + scenario.WebByNAT)
	}, apply: func(f *faultyFarm, cure string) { f.edit(`"192.168.0.105"`, f.quoted(cure, `such as ("[^"]*")`)) }},
	{checks: "vrf", hurts: true, cause: func(f *faultyFarm) {
		scenario.IntoVRF(f.Host)
		f.T.Cleanup(func() { f.Host.Run("ip", "link", "del", "eth0") }) // see TestVRFForwarding
		f.run(scenario.WebByDR)
	}},
	{checks: "rp-filter", only: "IPv4", hurts: true, cause: func(f *faultyFarm) {
		f.inside()
		f.Host.Route("default", "10.0.0.11")
		f.Host.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
		far := f.Net.Host("far", "203.0.113.5/32")
		f.sh(far, "ip route add default dev eth0; ip neigh add 192.168.0.105 dev eth0 lladdr "+f.Host.MAC().String())
		f.sh(f.server, "ip route add default dev eth0")
		f.served = func() error { return f.get(far) }
		f.run(scenario.WebByDR)
	}},
	{checks: "local-clients", hurts: true, cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.served = func() error { return errors.Join(f.get(f.Host), f.get(f.Client)) }
	}, apply: func(f *faultyFarm, cure string) {
		f.DirectorKeys = f.quoted(cure, `set (.*) in \[director\]`) + "\n"
		f.Reload(f.config)
	}},

	{checks: "udp-source", only: "IPv6", hurts: true, cause: func(f *faultyFarm) { f.wildcardUDP("dr") }, apply: listenOnBoth},
	{checks: "udp-source", only: "IPv4", hurts: true, cause: func(f *faultyFarm) { f.wildcardUDP("tun") }, apply: listenOnBoth},

	{checks: "tunnel-mtu", name: "advmss", only: "IPv4", hurts: true, stays: true, cause: (*faultyFarm).throughTunnel, apply: withAdvmss},
	{
		checks: "tunnel-mtu", name: "pmtu_disc", only: "IPv4", hurts: true, cause: (*faultyFarm).throughTunnel,
		apply: func(f *faultyFarm, cure string) { f.paste(f.Host, f.quoted(cure, "`(sysctl .*?)`")) },
	},
	{checks: "tunnel-mtu", name: "pmtu_disc is no cure", only: "IPv6", hurts: true, stays: true, cause: func(f *faultyFarm) {
		f.Host.SetSysctl("net.ipv4.vs.pmtu_disc", "0")
		f.throughTunnel()
	}, apply: func(f *faultyFarm, cure string) {
		if strings.Contains(cure, "pmtu_disc") {
			f.T.Errorf("the cure is %s", cure)
		}
		withAdvmss(f, cure)
	}},
	{
		checks: "tunnel-mtu", name: "behind a router", only: "IPv6", hurts: true, stays: true, cause: (*faultyFarm).throughNarrowTunnel,
		apply: func(f *faultyFarm, cure string) {
			f.Host.Run("ip", "-6", "route", "flush", "cache") // the kernel forgets what the doctor's ping has shown
			f.paste(f.server, strings.Replace(f.quoted(cure, "`(ip .*?)`"), "…", "via fd00:1::1", 1))
		},
	},

	{checks: "arp-answer", name: "on lo", only: "IPv4", cause: func(f *faultyFarm) {
		f.run(strings.Replace(scenario.WebByDR, "[{", `[{ address = "192.168.0.77", forward = "nat" }, {`, 1))
		f.sh(f.Host, "sysctl -w net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0")
		f.server.SetSysctl("net.ipv4.conf.all.arp_ignore", "0")
	}, apply: onServer},
	{checks: "arp-answer", name: "on eth0", cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.server.DelAddr("lo", f.text("192.168.0.105/32"))
		f.server.AddAddr("eth0", f.text("192.168.0.105/24"))
	}, apply: func(f *faultyFarm, cure string) {
		if !f.ipv6 { // the address may be the server's own, so setup only prints the command that removes it
			refusal, _ := f.shell(f.server, f.quoted(cure, ": (.*)"))
			f.paste(f.server, f.quoted(refusal, "`(.*)` and try again"))
		}
		onServer(f, cure)
	}},
	{checks: "check-source", hurts: true, cause: func(f *faultyFarm) {
		f.DirectorKeys = scenario.LeaveAddresses
		f.sh(f.Host, "ip address del 192.168.0.103/24 dev eth0")
		f.Host.AddAddr("eth0", f.text("192.168.0.105/24"))
		f.run(scenario.WebByDR)
	}, apply: func(f *faultyFarm, cure string) {
		f.Host.AddAddr(f.quoted(cure, `give (\w+) an address of its own`), f.text("192.168.0.103/24"))
	}},
	{checks: "check-source", name: "tun", hurts: true, cause: func(f *faultyFarm) {
		f.DirectorKeys = scenario.LeaveAddresses
		f.server.DelAddr("lo", f.text("192.168.0.105/32"))
		f.sh(f.server, "ipvsd realserver setup --vip 192.168.0.105 --method tun")
		f.Host.AddAddr("eth0", map[bool]string{false: "192.168.0.105/25", true: "fd00::105/64"}[f.ipv6])
		f.run(scenario.WebBy("tun", "192.168.0.101", ""))
	}, apply: func(f *faultyFarm, cure string) {
		if !f.ipv6 {
			cure = "ip route change 192.168.0.0/25 dev eth0 " + f.quoted(cure, `"(src .*)"`)
		}
		f.paste(f.Host, cure)
	}},
	{checks: "check-source", name: "external", only: "IPv6", hurts: true, cause: func(f *faultyFarm) {
		f.DirectorKeys = scenario.LeaveAddresses
		f.Host.AddAddr("eth0", "fd00::105/64")
		check := f.Save("check", "#!/bin/sh\nexec curl -gs http://[fd00::101]/\n")
		f.run(scenario.WebBy("dr", "192.168.0.101", fmt.Sprintf(`check = { type = "external", command = [%q] }`, check)))
	}},
	{checks: "director-is-real", cause: func(f *faultyFarm) {
		f.Host.Own("/etc", "/var/lib")
		f.sh(f.Host, "mkdir -p /etc/systemd/system/a.wants; touch /etc/systemd/system/a.wants/NetworkManager.service")
		f.Host.Web(":80", "director")
		f.run(f.alone("key") + scenario.WebBy("dr", "192.168.0.103", ""))
	}},
	{checks: "routed-address", cause: func(f *faultyFarm) {
		f.config = f.text(f.alone("key") + "[[group]]\nname = \"edge\"\nvips = [\"192.168.0.105\"]\nholders = \"all\"\n" +
			scenario.WebBy("dr", "192.168.0.101", "scheduler = \"mh\"\nscheduler_flags = [\"mh-port\", \"mh-fallback\"]"))
		f.Write(f.config)
		f.served = nil // clients need a routing daemon: TestManyDirectors
	}, apply: func(f *faultyFarm, cure string) {
		f.quoted(cure, "(an address outside of the directors' subnets)")
		f.Write(strings.ReplaceAll(f.config, f.text("192.168.0.105"), f.text("203.0.113.105")))
	}},

	{checks: "owner", name: "keepalived has the addresses", cause: besideKeepalived("virtual_server fwmark 1 {\n}\n"), apply: onlyVRRP},
	{checks: "owner", name: "kube-proxy", only: "IPv4", cause: func(f *faultyFarm) {
		f.sh(f.Host, "ip link add kube-ipvs0 type dummy")
		f.run(scenario.WebByDR)
		f.other = f.impersonate("kube-proxy", "--proxy-mode=ipvs")
	}, apply: func(f *faultyFarm, cure string) {
		f.other.Kill()
		f.impersonate("kube-proxy", "--proxy-mode=ipvs", f.quoted(cure, `(--[a-z-]+)`), "192.168.0.105/32")
	}},
	{checks: "owner-note", cause: besideKeepalived("include lost.conf\n"), apply: onlyVRRP},
	{checks: "address-owner", cause: func(f *faultyFarm) {
		f.sh(f.Host, addVIP)
		f.run(scenario.WebByDR)
		f.impersonate("pacemakerd")
	}, apply: func(f *faultyFarm, cure string) {
		f.DirectorKeys = f.quoted(cure, `set (.*) in \[director\]`)
		f.Reload(f.config)
	}},
	{checks: "port", cause: func(f *faultyFarm) {
		f.Host.Web(f.text("192.168.0.103:9117"), "other")
		f.config = f.text("[http]\nlisten = \"192.168.0.103:9117\"\n" + scenario.WebByDR)
		f.Write(f.config)
	}, apply: func(f *faultyFarm, cure string) {
		f.quoted(cure, `(a different port in \[http\] listen)`)
		f.StartReady(strings.Replace(f.config, "9117", "9118", 1))
	}},
	{checks: "discovery", hurts: true, cause: func(f *faultyFarm) {
		f.run(fmt.Sprintf("[[virtual]]\naddress = \"192.168.0.105:80\"\ndiscover = { file = \"%s/list.json\" }\n", f.Dir))
	}, apply: func(f *faultyFarm, _ string) {
		f.sh(f.Host, `echo '[{"targets": ["192.168.0.101"]}]' >`+f.Dir+"/list.json; sleep 5")
	}},

	{checks: "node", name: "address and sysctls", hurts: true, cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.asked = f.server
		f.sh(f.server, `ipvsd realserver setup --vip 192.168.0.105
			ip address del 192.168.0.105/32 dev lo; sysctl -w net.ipv4.conf.all.arp_ignore=0`)
	}},
	{checks: "node", name: "proxy", only: "IPv6", cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.asked = f.server
		f.sh(f.server, `ipvsd realserver setup --vip 192.168.0.105
			sysctl -w net.ipv6.conf.eth0.proxy_ndp=1; ip neigh add proxy 192.168.0.105 dev eth0`)
	}},
	{checks: "node", name: "gateway", hurts: true, cause: func(f *faultyFarm) {
		f.asked = f.inside()
		farm.IsolateRecord(f.asked)
		f.run(scenario.WebByNAT)
		f.sh(f.asked, "ipvsd realserver setup --method nat --gateway 10.0.0.1; ip route replace default via 10.0.0.77")
	}},
	{checks: "node", name: "link-local gateway", only: "IPv6", hurts: true, cause: func(f *faultyFarm) {
		f.asked = f.inside()
		farm.IsolateRecord(f.asked)
		f.Host.AddAddr("eth1", "fe80::1/64")
		f.run(scenario.WebByNAT)
		f.sh(f.asked, "ipvsd realserver setup --method nat --gateway fe80::1%eth0; ip route replace default via 10.0.0.77")
	}},
	{checks: "node-note", cause: func(f *faultyFarm) {
		f.run(scenario.WebByDR)
		f.asked = f.server
		f.server.Own("/etc")
		f.sh(f.server, `mkdir -p /etc/systemd/system/a.wants; touch /etc/systemd/system/a.wants/NetworkManager.service
			ip route replace default via 192.168.0.1
			ipvsd realserver setup --vip 192.168.0.105`)
	}},

	{checks: "ftp", name: "module", hurts: true, cause: func(f *faultyFarm) { f.ftp(21, "") }},
	{
		checks: "ftp", name: "other port", hurts: true, cause: func(f *faultyFarm) { f.ftp(2121, `check = { type = "ftp" }`) },
		apply: func(f *faultyFarm, cure string) {
			f.paste(f.Host, cure)
			_, _, next := f.diagnose([]string{"ftp"}) // connection tracking
			f.paste(f.Host, next)
		},
	},
	{checks: "ftp-address", only: "IPv4", hurts: true, cause: func(f *faultyFarm) {
		f.ftp(21, "persistence = \"1m\"\ncheck = { type = \"connect\" }")
	}},
}

// outsideOfHosts runs a script in the first network namespace, as on a real machine.
func outsideOfHosts(f *faultyFarm, script string) {
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		f.T.Fatalf("%s: %v: %s", script, err, out)
	}
}

// curesWithoutCase has the checks, or "check family", that no cureCase covers, with the reason.
var curesWithoutCase = map[string]string{
	"kernel":      "the cure is another kernel",
	"script":      "TestScriptStopsKeepalived follows it",
	"missing-vip": "TestServerWithoutVIP follows it for both families",
	"script-note": "the cure is to read the script",
	"estimator":   "the cure is another kernel, or another command line for it",
	"clock":       "the cure needs a time server, and the lab has no way out",
	"clock-skew":  "all hosts of the lab have one clock; the commands only show something",
	"hash-chains": "it has the cure of hash-size",
	"memory":      "the cure is to end the flood, as TestFlood does",
	"routing":     "the cure is the files in deploy/routing, which TestRoutingDaemons runs with the doctor for both families",
	"ftp-ports":   "it needs ufw: TestFTPWithSNAT follows it for both families",

	"source-ports": "it needs nftables: TestSNATRunsOutOfPorts follows it",

	"nat-gateway":      "it needs two directors: TestGatewayStays",
	"nat-gateway-note": "it has the cure of nat-gateway",
	"mark-rule":        "it needs two directors: TestMissingMarkRule",
	"writer-clients":   "it needs two directors: TestPairBesideLargeTable",

	"redirects-ipv6 IPv4": "IPv4 has the check redirects",
	"gateway IPv6":        "IPv6 accepts packets from an own address",
	"vip-check IPv6":      "IPv6 accepts packets from an own address",
	"rp-filter IPv6":      "IPv6 has no such sysctl",
	"redirects IPv6":      "IPv6 has no such sysctl",
	"ftp-address IPv6":    "IPv6 has no PASV",
	"ipv6-off IPv4":       "IPv4 can't be turned off",
}

var cureFamilies = []string{"IPv4", "IPv6"}

func (c cureCase) covers(family string) bool { return c.only == "" || c.only == family }

// TestEachCureHasACase fails for a new check of the doctor until its cure is tested.
func TestEachCureHasACase(t *testing.T) {
	for _, check := range doctor.Checks() {
		for _, family := range cureFamilies {
			tested := slices.ContainsFunc(cureCases, func(c cureCase) bool {
				return c.covers(family) && slices.Contains(strings.Fields(c.checks), check.Name)
			})
			excused := curesWithoutCase[check.Name] != "" || curesWithoutCase[check.Name+" "+family] != ""
			if tested == excused {
				t.Errorf("%s with %s must be in exactly one of cureCases and curesWithoutCase", check.Name, family)
			}
		}
	}
}

// TestDoctorCures causes each fault and follows the cure. Then a client is served, and the doctor finds no problem.
func TestDoctorCures(t *testing.T) {
	for name, run := range cureRuns(false) {
		t.Run(name, run)
	}
}

// TestDoctorCuresFTP has a kernel for each case; see TestMain. Loading or unloading ip_vs_ftp must wait for the removal of
// the network namespaces of earlier cases, and no new one can be made meanwhile.
func TestDoctorCuresFTP(t *testing.T) {
	for name, run := range cureRuns(true) {
		t.Run(name, run)
	}
}

// cureRuns returns the cases with FTP or all others, for each address family.
func cureRuns(ftp bool) iter.Seq2[string, func(*testing.T)] {
	return func(yield func(string, func(*testing.T)) bool) {
		for _, c := range cureCases {
			for _, family := range cureFamilies {
				name := strings.Join(strings.Fields(c.checks+" "+c.name+" "+family), "_")
				run := func(t *testing.T) { c.try(newFaultyFarm(t, family == "IPv6")) }
				if c.covers(family) && strings.HasPrefix(c.checks, "ftp") == ftp && !yield(name, run) {
					return
				}
			}
		}
	}
}

func (c cureCase) try(f *faultyFarm) {
	t, checks := f.T, strings.Fields(c.checks)
	c.cause(f)
	if c.hurts && f.served() == nil {
		t.Error("the fault doesn't hurt")
	}
	found, problems, cure := f.diagnose(checks)
	for _, check := range checks {
		if !slices.Contains(found, check) {
			t.Fatalf("the doctor finds %q, but not %s: %q", found, check, problems)
		}
	}
	t.Logf("cure:\n%s", cure)
	if c.apply == nil {
		f.paste(f.asked, cure)
	} else {
		c.apply(f, cure)
	}
	if f.served != nil {
		lab.Within(t, 30*time.Second, "a client is served after the cure", func() bool {
			time.Sleep(time.Second)
			return f.served() == nil
		})
	}
	found, problems, _ = f.diagnose(nil)
	remains := slices.ContainsFunc(checks, func(check string) bool { return slices.Contains(found, check) })
	if f.served == nil {
		problems = nil // nothing runs on this farm
	}
	if remains != c.stays || len(problems) > 0 {
		t.Errorf("after the cure, the doctor finds %q: %q", found, problems)
	}
}

// setUpServer runs the cure on the real server, and waits until the director has seen it serve.
func setUpServer(f *faultyFarm, cure string) {
	f.paste(f.server, cure)
	f.Await("no handshake is stuck", func(s status.Status) bool { return f.served() == nil && len(s.Virtuals[0].StuckHandshakes) == 0 })
}
