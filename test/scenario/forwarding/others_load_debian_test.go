//go:build debiankernel

package forwarding

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// processorTime counts instructions on this kernel, so it doesn't depend on how busy the machine is.
func processorTime(l *farm.Director) (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", l.Proc.PID()))
	for _, file := range threads {
		var ran int64
		if _, err := fmt.Sscan(farm.ReadFile(l.T, file), &ran); err != nil {
			l.T.Fatal(err)
		}
		sum += time.Duration(ran)
	}
	return sum
}

// TestDebianBesideOthers: what other programs keep in the kernel costs an idle director little, and it still repairs its table.
func TestDebianBesideOthers(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	active := c.Directors[0]
	idle := func() time.Duration {
		time.Sleep(12 * time.Second)
		before := processorTime(active)
		time.Sleep(20 * time.Second)
		return processorTime(active) - before
	}
	alone := idle()

	feed := func(program, before string, n int, line, after string) {
		input := bytes.NewBufferString(before)
		for i := range n {
			fmt.Fprintf(input, line+"\n", fmt.Sprintf("198.18.%d.%d", i/256, i%256))
		}
		input.WriteString(after)
		cmd := active.Host.Command(t.Context(), strings.Fields(program)...)
		cmd.Stdin = input
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", program, err, out)
		}
	}
	const chain = "table inet f { chain input { type filter hook input priority filter; "
	feed("nft -f -", chain+"ip saddr {", 20_000, "%s,", "} drop; }; }\n")
	feed("nft -f -", "table inet f { chain banned {\n", 3000, "ip saddr %s drop", "}; }\n")
	feed("ip -batch -", "", 3000, "route add blackhole %s", "")
	feed("ipvsadm -R", "", 150, "-A -t %s:80", "")
	for range 500 {
		socket, err := active.Host.ListenPacket("udp4", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
	}
	beside := idle()
	if t.Logf("%v alone, %v beside the others", alone, beside); beside > alone*3/2 {
		t.Error("that is too much")
	}

	active.Host.Run("ipvsadm", "-D", "-t", farm.VIP4+":80")
	lab.Within(t, 5*time.Second, "clients are served again", func() bool {
		_, err := c.Client.Get("http://"+farm.VIP4, time.Second)
		return err == nil
	})
}
