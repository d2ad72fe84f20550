package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// benchLdirectordCommand times the calls of a cluster manager: the same file and arguments for both programs.
func benchLdirectordCommand(b *bench) {
	s := b.site()
	s.web()
	s.director.Private("/var/lib/ipvsd-ldirectord")
	kernel := s.kernel()
	link := filepath.Join(s.dir, "ldirectord")
	b.stage.must(os.Symlink(b.ipvsd, link))
	file := s.write("bench.cf", fmt.Sprintf("logfile=%q\ncheckinterval=2\nvirtual=%s\n\treal=%s masq\n\treal=%s masq\n\tscheduler=rr\n"+
		"\tservice=http\n\tchecktype=negotiate\n\trequest=%q\n\treceive=\"Test Page\"\n",
		filepath.Join(s.dir, "log"), small.vip(0), small.real(0, 0), small.real(0, 1), page[1:]))

	measure := func(program string, calls int) (start, status time.Duration) {
		var starts, statuses []time.Duration
		for range calls {
			cmd := s.director.Command(context.Background(), program, file, "start")
			began := time.Now()
			b.stage.must(cmd.Start())
			starts = append(starts, s.within(time.Minute, program+"'s real servers in", began, func() bool {
				return s.serving(kernel, small.key(0)) == 2
			}))
			b.stage.must(cmd.Wait())
			time.Sleep(time.Second) // ldirectord now removes the servers, checks them and adds them again

			began = time.Now()
			s.director.Run(program, file, "status")
			statuses = append(statuses, time.Since(began))

			s.director.Run(program, file, "stop")
			s.within(time.Minute, program+"'s stop", began, func() bool {
				_, err := os.Stat("/run/ldirectord.bench.cf.pid")
				return err != nil
			})
		}
		return median(starts), median(statuses)
	}
	start, status := measure(link, 3)
	peerStart, peerStatus := measure("/usr/sbin/ldirectord", 1) // it takes a minute, and the clock counts instructions
	report := func(what string, ours, peer time.Duration) {
		ratio := quotient(ours, peer)
		b.report.row(row{what: what, ours: ms(ours), peer: "ldirectord " + ms(peer), ratio: ratio, bar: "≤ 0.1 ×", pass: ratio <= 0.1})
	}
	report("ldirectord status, with a running daemon", status, peerStatus)
	report("ldirectord start until 2 real servers are in", start, peerStart)
}
