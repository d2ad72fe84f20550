package databases

import (
	"encoding/binary"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	accessDenied   = 1045
	hostBlocked    = 1129
	hostNotAllowed = 1130
)

// refuseLogins answers each connection with a MySQL error whose text is the host's name. It returns the error's number.
func refuseLogins(t *testing.T, h *lab.Host) *atomic.Uint32 {
	l, err := h.Listen("tcp", ":3306")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	number := new(atomic.Uint32)
	number.Store(hostNotAllowed)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			n := number.Load()
			payload := binary.LittleEndian.AppendUint16([]byte{0xff}, uint16(n))
			if n != hostBlocked { // this SQL state means that only the login is wrong
				payload = append(payload, "#28000"...)
			}
			payload = append(payload, h.Name...)
			_, _ = conn.Write(append([]byte{byte(len(payload)), 0, 0, 0}, payload...))
			conn.Close()
		}
	}()
	return number
}

func TestRebuiltDatabase(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	first, second := refuseLogins(t, f.Nodes[0]), refuseLogins(t, f.Nodes[1])
	f.StartReady(`[[virtual]]
address = "192.168.0.105:3306"
scheduler = "rr"
check = { type = "mysql", interval = "1s", timeout = "1s" }
real = ["192.168.0.101", "192.168.0.102"]
`)
	expect := func(while string, want int, wantProblems string) {
		t.Helper()
		time.Sleep(2 * time.Second)
		got := 0
		for range 10 {
			conn, err := f.Client.Dial("tcp", farm.VIP4+":3306", 5*time.Second)
			if err != nil {
				t.Fatalf("%s: %v", while, err)
			}
			answer, _ := io.ReadAll(conn)
			conn.Close()
			got += strings.Count(string(answer), f.Nodes[1].Name)
		}
		if got != want {
			t.Errorf("%s: the second server got %d of 10 clients, want %d", while, got, want)
		}
		problems := ""
		for _, p := range f.Status().Problems {
			problems += p.Code + " " + p.Real
		}
		if problems != wantProblems {
			t.Errorf("%s: got the problems %q, want %q", while, problems, wantProblems)
		}
	}
	const keptOut = "real_no_account 192.168.0.102:3306"

	expectNotice := func(want bool) {
		t.Helper()
		out := f.Must("status")
		if got := strings.Contains(out, "192.168.0.102:3306 gets clients, but answers with MySQL error 1130"); got != want {
			t.Errorf("the status has the notice: %t, want %t\n%s", got, want, out)
		}
	}

	expect("both reject the director", 5, "")
	expectNotice(false)
	first.Store(accessDenied)
	expect("the first, now empty, admits it", 5, "")
	expectNotice(true)
	f.StopWith(syscall.SIGUSR2, 10*time.Second)
	f.LaunchReady()
	expect("they still differ after a restart", 5, "")
	if out := f.WantExit(0, "drain", "192.168.0.101"); strings.Contains(out, "may refuse them") {
		t.Errorf("the drain warns of the healthy server:\n%s", out)
	}
	f.Must("enable", "192.168.0.101")
	second.Store(accessDenied)
	expect("both admit it", 5, "")
	second.Store(hostNotAllowed)
	expect("the second was rebuilt", 0, keptOut)
	f.StopWith(syscall.SIGUSR2, 10*time.Second)
	f.LaunchReady()
	expect("after a restart", 0, keptOut)
	byConnect := f.Save("connect.toml", strings.Replace(farm.ReadFile(t, f.Config()), `"mysql"`, `"connect"`, 1))
	if out, _ := f.Try("plan", "-c", byConnect); !strings.Contains(out, "-r 192.168.0.102:3306 -g -w 1") {
		t.Errorf("the plan for another check doesn't restore the weight:\n%s", out)
	}
	if out := f.WantExit(0, "drain", "192.168.0.101"); !strings.Contains(out, "may refuse them") {
		t.Errorf("the drain doesn't warn of the second server:\n%s", out)
	}
	expect("the first is drained", 10, "")
	f.Must("enable", "192.168.0.101")
	expect("the first is back", 0, keptOut)
	second.Store(accessDenied)
	expect("both admit it again", 5, "")
}
