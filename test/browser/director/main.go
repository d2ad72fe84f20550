// Command director serves the real HTTP port with a director behind it that
// does as the browser test says: which scene there is, and what happens in it,
// a line on standard input each. It ends when that does.
//
// scene.go has the status that the page shows at first; stage.go changes it on request.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/statustest"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "director:", err)
		os.Exit(1)
	}
}

func run() error {
	listen := flag.String("listen", "127.0.0.1:0", "address of the HTTP port")
	scene := flag.String("scene", "pair", "pair, shadow, day, night, long, hostile, or VIRTUALSxREALS")
	diagnose := flag.String("diagnose", "", "only add the problems at this time to the status on standard input")
	flag.Parse()
	if *diagnose != "" {
		return addProblems(*diagnose)
	}
	dir, err := os.MkdirTemp("", "ipvsd-browser-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s, err := newStage(*scene, time.Now())
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: printURL}))
	happened := event.New(event.Options{Log: log})
	happened.Record(s.past()...)
	server, err := api.Listen(s, api.NewMetrics("test"), api.Options{Log: log, Socket: dir + "/ipvsd.sock", HTTP: *listen, Journal: happened})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	ends := make(chan error, 3)
	go func() { ends <- happened.Run(ctx) }()
	go func() { ends <- server.Run(ctx) }()
	go func() {
		ends <- obey(os.Stdin, s, happened)
		cancel()
	}()
	for range 3 {
		if err := <-ends; err != nil {
			return err
		}
	}
	return nil
}

// printURL tells the browser test where the page is, as soon as the server logs its port.
func printURL(_ []string, a slog.Attr) slog.Attr {
	if addr, err := netip.ParseAddrPort(a.Value.String()); a.Key == "listen" && err == nil {
		fmt.Printf("http://%s/\n", addr)
	}
	return a
}

func addProblems(at string) error {
	now, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return err
	}
	var st status.Status
	if err := json.NewDecoder(os.Stdin).Decode(&st); err != nil {
		return err
	}
	statustest.Complete(&st, now)
	return json.NewEncoder(os.Stdout).Encode(st)
}

// obey carries out what is asked for, until there is no more:
//
//	down VIRTUAL REAL REASON...
//	up VIRTUAL REAL
//	drain VIRTUAL REAL MINUTES
//	unread REASON...     (the kernel can't be read; without a reason it can)
//	hang SECONDS         (a Status takes so long)
func obey(in io.Reader, s *stage, happened *event.Journal) error {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		word := strings.Fields(lines.Text())
		if len(word) == 0 {
			continue
		}
		rest := func(n int) string { return strings.Join(word[min(n, len(word)):], " ") }
		var entry event.Event
		var err error
		switch {
		case word[0] == "down" && len(word) > 3:
			entry, err = s.down(word[1], word[2], rest(3))
		case word[0] == "up" && len(word) == 3:
			entry, err = s.up(word[1], word[2])
		case word[0] == "drain" && len(word) == 4:
			entry, err = s.drain(word[1], word[2], word[3])
		case word[0] == "unread":
			s.unread(rest(1))
		case word[0] == "hang" && len(word) == 2:
			var seconds float64
			seconds, err = strconv.ParseFloat(word[1], 64)
			s.hang(time.Duration(seconds * float64(time.Second)))
		default:
			err = fmt.Errorf("%q isn't understood", lines.Text())
		}
		if err != nil {
			return err
		}
		if entry.Text != "" {
			happened.Record(entry)
		}
	}
	return lines.Err()
}
