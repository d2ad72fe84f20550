package main

import (
	"fmt"
	"time"
)

// benchMarkRules counts what the rules for an address beside fwmark cost a packet, in instructions.
// The figures include the sender.
func benchMarkRules(b *bench) {
	const clients, packets = 1000, 10_000
	w := b.wire()
	for i, rules := range []int{0, 1, 2, 100} {
		ports, mark := "", ""
		for n := 1; n < rules; n++ {
			ports += fmt.Sprint(1000+n, ",")
		}
		if rules > 0 {
			mark = "fwmark = 1"
		}
		file := fmt.Sprintf("[director]\nstate_dir = %q\n[[virtual]]\naddress = \"%s:%s%d\"\n%s\n"+
			"scheduler = \"rr\"\nforward = \"nat\"\ncheck = { type = \"on\" }\nreal = [%q]\n",
			w.dir, wireService.Addr(), ports, wireService.Port(), mark, wireReal)
		b.stop(w.start(file, b.ipvsd, "director", "--socket", w.dir+"/ipvsd.sock", "-c")) // the table and the rules stay
		w.director.Run("ip", "addr", "replace", wireService.Addr().String()+"/32", "dev", "eth0")
		send := func(n int) time.Duration { return w.send(wireService, i*clients, clients, n) }
		send(2 * clients) // makes the connections
		what := fmt.Sprintf("a packet that passes %d rules for firewall marks", rules)
		b.report.line("%-72s %8d instructions\n", what, min(send(packets), send(packets))/2) // of 2 ns
	}
}
