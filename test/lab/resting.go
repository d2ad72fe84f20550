package lab

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"
)

// QuietServer answers each line with the name of the host. Unlike other servers in Go, it sends no TCP keepalives.
// The result ends the server and resets its connections.
func (h *Host) QuietServer(addr string) (crash func()) {
	h.t.Helper()
	l, err := h.Listen("tcp", addr)
	if err != nil {
		h.t.Fatalf("lab: %s: quiet server: %v", h.Name, err)
	}
	h.t.Cleanup(func() { l.Close() })
	var accepted []*net.TCPConn
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.(*net.TCPConn).SetKeepAlive(false)
			accepted = append(accepted, c.(*net.TCPConn))
			go func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan(); {
					fmt.Fprintln(c, h.Name)
				}
			}()
		}
	})
	return func() {
		l.Close()
		accepting.Wait()
		for _, c := range accepted {
			_ = c.SetLinger(0)
			c.Close()
		}
	}
}

// Resting is a set of connections to a [Host.QuietServer] that have no packet until [Resting.Broken].
type Resting struct {
	host *Host

	mu      sync.Mutex
	servers map[net.Conn]string
}

// Rest opens n connections to each address.
func (h *Host) Rest(n int, addrs ...string) *Resting {
	h.t.Helper()
	r := &Resting{host: h, servers: map[net.Conn]string{}}
	for _, addr := range addrs {
		for range n {
			if err := r.open(addr, 5*time.Second); err != nil {
				h.t.Fatalf("lab: %s: resting connection: %v", h.Name, err)
			}
		}
	}
	return r
}

// RestSteadily opens 100 connections a second, to the addresses in turn, until f has returned. A connection counts
// when it has had its first answer.
func (h *Host) RestSteadily(f func(), addrs ...string) *Resting {
	r := &Resting{host: h, servers: map[net.Conn]string{}}
	done := make(chan struct{})
	var opening sync.WaitGroup
	opening.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			case <-tick.C:
				opening.Go(func() { _ = r.open(addrs[i%len(addrs)], 500*time.Millisecond) })
			}
		}
	})
	f()
	close(done)
	opening.Wait()
	return r
}

func (r *Resting) open(addr string, limit time.Duration) error {
	c, err := r.host.Dial("tcp", addr, limit)
	if err != nil {
		return err
	}
	_ = c.(*net.TCPConn).SetKeepAlive(false)
	server, err := askName(c, limit)
	if err != nil {
		c.Close()
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.servers[c] = server
	return nil
}

func askName(c net.Conn, limit time.Duration) (string, error) {
	_ = c.SetDeadline(time.Now().Add(limit))
	if _, err := fmt.Fprintln(c); err != nil {
		return "", err
	}
	name, err := bufio.NewReader(c).ReadString('\n')
	return strings.TrimSpace(name), err
}

// Forget leaves the connections to the named server out of [Resting.Broken]. They stay open until the test's end.
func (r *Resting) Forget(server string) {
	for c, name := range r.servers {
		if name == server {
			delete(r.servers, c)
			r.host.t.Cleanup(func() { c.Close() })
		}
	}
}

// Broken uses each connection once more, closes it, and returns how many of all had no answer from their server.
func (r *Resting) Broken() (broken, all int) {
	var asking sync.WaitGroup
	for c, server := range r.servers {
		asking.Go(func() {
			defer c.Close()
			if name, _ := askName(c, 15*time.Second); name != server {
				r.mu.Lock()
				defer r.mu.Unlock()
				broken++
			}
		})
	}
	asking.Wait()
	return broken, len(r.servers)
}

// ForgetIPVS does to IPVS what a reboot does: no service, connection, template or sync daemon is left.
func (h *Host) ForgetIPVS() {
	h.t.Helper()
	for _, role := range []string{"master", "backup"} {
		_, _ = h.Try("ipvsadm", "--stop-daemon", role) // there may be none
	}
	h.SetSysctl("net.ipv4.vs.expire_nodest_conn", "1")
	h.Run("ipvsadm", "-C")
	Eventually(h.t, h.Name+" has no connections", func() bool {
		list := h.Run("cat", "/proc/net/ip_vs_conn")
		return !strings.Contains(list, "ESTABLISHED") && !strings.Contains(list, "ASSURED")
	})
}
