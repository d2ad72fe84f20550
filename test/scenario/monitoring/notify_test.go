package monitoring

import (
	"context"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestNotify is systemd's side of Type=notify: READY comes after the first
// programming, the watchdog is fed, and a reload and a stop are told.
func TestNotify(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Write(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	path := f.Path("notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	var said []string
	await := func(what string) {
		t.Helper()
		deadline := time.Now().Add(10 * time.Second)
		buf := make([]byte, 1024)
		for !strings.Contains(strings.Join(said, "\n"), what) {
			_ = socket.SetReadDeadline(deadline)
			n, err := socket.Read(buf)
			if err != nil {
				t.Fatalf("systemd heard no %s: %v\n%s", what, err, strings.Join(said, "\n"))
			}
			said = append(said, string(buf[:n]))
		}
	}

	cmd := f.Host.Command(context.Background(), f.Argv("director", "-c", f.Config())...)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+path, "WATCHDOG_USEC=3000000")
	f.Proc = f.Host.StartCmd(cmd)
	await("READY=1")
	if !strings.Contains(f.Table(), "-A -t 192.168.0.105:80 -s rr") {
		t.Errorf("READY before the table was programmed:\n%s", f.Table())
	}
	if strings.Contains(strings.Join(said, "\n"), "WATCHDOG=1") {
		t.Errorf("the watchdog was fed before READY: %v", said)
	}
	said = nil
	await("WATCHDOG=1")
	await("STATUS=1 of 1 real server up")
	said = nil
	f.Proc.Signal(syscall.SIGHUP)
	await("RELOADING=1")
	await("READY=1")
	f.Await("reloaded", func(s status.Status) bool { return s.Config.Reloads["ok"] == 1 })

	f.Proc.Signal(syscall.SIGTERM)
	await("STOPPING=1")
}
