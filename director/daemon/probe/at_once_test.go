package probe

import (
	"context"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestSilentServers(t *testing.T) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files)
	const timeout = 5 * time.Second
	for _, tt := range []struct {
		files    uint64
		queued   bool
		timeouts time.Duration
	}{{1024, false, 1}, {1024, true, 20}, {64, false, 5}} {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: tt.files, Max: files.Max}); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			var servers [][]*check
			var got, want strings.Builder
			for i := range 20 {
				run := func(_ context.Context, w io.Writer) bool {
					fmt.Fprintln(w, "connecting", i)
					time.Sleep(timeout)
					fmt.Fprintln(w, "result", i)
					return i == 3
				}
				servers = append(servers, []*check{{title: fmt.Sprintln("server", i), run: run, queued: tt.queued}})
				fmt.Fprintf(&want, "server %d\nconnecting %[1]d\nresult %[1]d\n", i)
			}
			began := time.Now()
			early := make(chan string, 1)
			time.AfterFunc(time.Second, func() {
				servers[0][0].out.mu.Lock()
				defer servers[0][0].out.mu.Unlock()
				early <- got.String()
			})
			unhealthy, err := runAll(t.Context(), servers, &got)
			if took := time.Since(began); unhealthy != 19 || err != nil || took != tt.timeouts*timeout || got.String() != want.String() {
				t.Errorf("%+v: %d unhealthy after %v, %v\n%s", tt, unhealthy, took, err, &got)
			}
			if text := <-early; text != "server 0\nconnecting 0\n" {
				t.Errorf("%+v: after a second, the output is %q", tt, text)
			}
		})
	}
}
