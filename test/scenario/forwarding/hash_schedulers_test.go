package forwarding

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// hashedService is a UDP service on a port of 192.168.0.106. Its real servers are
// 192.168.0.N, each written as "N" or "N=WEIGHT".
func hashedService(scheduler string, port int, keys string, reals ...string) string {
	var list []string
	for _, r := range reals {
		n, weight, ok := strings.Cut(r, "=")
		if !ok {
			weight = "1"
		}
		list = append(list, fmt.Sprintf(`{ address = "192.168.0.%s", weight = %s }`, n, weight))
	}
	return fmt.Sprintf(`
[[virtual]]
name = "port%d"
address = "192.168.0.106:%[1]d"
protocol = "udp"
scheduler = %q
%s
check = { type = "connect", port = 80, interval = "1s", timeout = "900ms" }
real = [%s]
`, port, scheduler, keys, strings.Join(list, ", "))
}

// chosenBy sends a packet from each of 256 ports of a client to a port of 192.168.0.106,
// and returns the last number of the real server that the director has chosen for each.
// The director's kernel must not know the flows yet.
func chosenBy(t *testing.T, director, client *lab.Host, port int) (chosen [256]int) {
	t.Helper()
	const firstPort = 20000
	client.Run("ip", "neigh", "replace", "192.168.0.106", "lladdr", director.MAC().String(), "dev", "eth0")
	err := client.Do(func() error {
		for i := range chosen {
			c, err := net.DialUDP("udp", &net.UDPAddr{Port: firstPort + i}, &net.UDPAddr{IP: net.IPv4(192, 168, 0, 106), Port: port})
			if err != nil {
				return err
			}
			_, _ = c.Write([]byte("x"))
			c.Close()
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	// Packets may still be on their way, and a reading misses entries if others expire meanwhile.
	for try := 0; try < 5 && slices.Contains(chosen[:], 0); try++ {
		time.Sleep(time.Duration(try) * 10 * time.Millisecond)
		for line := range strings.Lines(scenario.ConnectionsOf(t, director)) {
			var from, to, real int
			if n, _ := fmt.Sscanf(line, "UDP C0A80001 %X C0A8006A %X C0A800%X", &from, &to, &real); n == 3 && to == port {
				chosen[from-firstPort] = real
			}
		}
	}
	return chosen
}

// TestSourceHashWeights has weights that add up to more than the 256 buckets of sh.
func TestSourceHashWeights(t *testing.T) {
	f := farm.New(t, 1)
	f.StartWebs()
	for n := 201; n <= 206; n++ {
		f.Nodes[0].AddAddr("eth0", fmt.Sprintf("192.168.0.%d/24", n))
	}
	shares := func(when string, weights map[int]int) [256]int {
		t.Helper()
		time.Sleep(4 * time.Second)
		chosen := chosenBy(t, f.Host, f.Client, 53)
		got, total := map[int]int{}, 0
		for _, n := range chosen {
			got[n]++
		}
		for _, w := range weights {
			total += w
		}
		for n, w := range weights {
			if want := len(chosen) * w / total; got[n] < want*3/4 || got[n] > want*5/4 {
				t.Errorf("%s: server %d has %d clients, want about %d; all: %v", when, n, got[n], want, got)
			}
		}
		if out, code := f.Try("plan", "-c", f.Config()); code != 0 {
			t.Errorf("%s: plan: exit %d\n%s", when, code, out)
		}
		return chosen
	}
	f.StartReady(scenario.ShortUDP + hashedService("sh", 53, scenario.SHFlags, "201=100", "202=100", "203=100", "204=100", "205=100"))
	weights := map[int]int{201: 100, 202: 100, 203: 100, 204: 100, 205: 100}
	before := shares("five times 100", weights)

	f.Nodes[0].DelAddr("eth0", "192.168.0.203/24")
	f.AwaitTable("-a -u 192.168.0.106:53 -r 192.168.0.203:53 -g -w 0")
	time.Sleep(4 * time.Second)
	for i, now := range chosenBy(t, f.Host, f.Client, 53) {
		if (now != before[i]) != (before[i] == 203) || now == 0 {
			t.Fatalf("server 203 is down, and a client of server %d gets server %d", before[i], now)
		}
	}
	f.Nodes[0].AddAddr("eth0", "192.168.0.203/24")

	f.WantExit(0, "real", "add", "port53", "192.168.0.206", "--weight", "301")
	weights[206] = 301
	shares("one more at run time", weights)

	f.Nodes[0].DelAddr("eth0", "192.168.0.204/24")
	f.AwaitTable("-a -u 192.168.0.106:53 -r 192.168.0.204:53 -g -w 0")
	delete(weights, 204)
	before = shares("unequal weights, and one is down", weights)

	f.StopWith(syscall.SIGUSR2, 10*time.Second)
	f.LaunchReady()
	if shares("after a restart", weights) != before || strings.Contains(f.Proc.Output(), "IPVS table change") {
		t.Error("the restart has changed the table")
	}
}

// TestStandbyHasTheSameHashTables gives the two directors of an ordinary cluster different
// histories. They choose the same real server for every client, and no connection breaks
// while real servers are put into order.
func TestStandbyHasTheSameHashTables(t *testing.T) {
	c := farm.NewCluster(t, 2)
	reals := c.Nodes[0]
	for n := 201; n <= 205; n++ {
		reals.AddAddr("eth0", fmt.Sprintf("192.168.0.%d/24", n))
	}
	kinds := [][2]string{{"mh", scenario.MHFlags}, {"sh", scenario.SHFlags}, {"dh", ""}, {"mh", `scheduler_flags = ["mh-port"]`}}
	file := func(i int, servers ...string) string {
		text := c.Head(i, farm.Witnessed) + "[cluster.sync]\nenabled = false\n" + scenario.ShortUDP
		for n, k := range kinds {
			text += hashedService(k[0], 53+n, k[1], servers...)
		}
		echo := hashedService("sh", 7, scenario.SHFlags, servers...)
		return text + strings.NewReplacer(`"udp"`, `"tcp"`, "192.168.0.106", farm.VIP4).Replace(echo)
	}
	active, standby := c.Directors[0], c.Directors[1]
	same := func(when string) {
		t.Helper()
		time.Sleep(5 * time.Second)
		standby.Host.AddAddr("lo", "192.168.0.106/32")
		defer standby.Host.DelAddr("lo", "192.168.0.106/32")
		for n, k := range kinds {
			here, there := chosenBy(t, active.Host, c.Client, 53+n), chosenBy(t, standby.Host, c.Client, 53+n)
			if here != there || slices.Contains(here[:], 0) {
				t.Errorf("%s: %s on port %d: the directors choose different real servers, or none:\n%v\n%v", when, k[0], 53+n, here, there)
			}
		}
	}
	reboot := func(file string) {
		standby.Stop()
		standby.Host.Run("ipvsadm", "-C")
		standby.Start(file)
	}
	four := []string{"202", "203", "204=2", "205"}
	c.StartWith(func(i int) string { return file(i, four...) })
	time.Sleep(2 * time.Second)
	held := scenario.HoldMany(c, 10, farm.VIP4+":7")

	reals.DelAddr("eth0", "192.168.0.204/24")
	time.Sleep(5 * time.Second)
	reboot(file(1, four...))
	same("the standby was rebooted while a real server was down")
	reals.AddAddr("eth0", "192.168.0.204/24")
	same("the real server is back")

	five := append(four, "201")
	active.Reload(file(0, five...))
	reboot(file(1, five...))
	same("a real server was added, and the standby rebooted")

	// An earlier version leaves the real servers in any order.
	standby.Stop()
	for _, port := range []string{"53", "54", "55"} {
		standby.Host.Run("ipvsadm", "-d", "-u", "192.168.0.106:"+port, "-r", "192.168.0.201")
		standby.Host.Run("ipvsadm", "-a", "-u", "192.168.0.106:"+port, "-r", "192.168.0.201", "-g")
	}
	standby.Start(file(1, five...))
	same("after an upgrade")
	for _, l := range c.Directors {
		l.WantExit(0, "plan", "-c", l.Config())
	}
	scenario.NoneBroken(t, "at the end", held)
}
