package reload

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestManyDrainsAtOnce runs many commands beside scrapes. The director pauses while they start, so they arrive together.
func TestManyDrainsAtOnce(t *testing.T) {
	const commands = 140
	f := farm.New(t, 0)
	file := "[check]\ntype = \"on\"\n[[virtual]]\naddress = \"192.168.0.105:80\"\nreal = ["
	for i := range commands + 1 {
		file += fmt.Sprintf(`"192.168.0.%d",`, 110+i)
	}
	daemon := f.StartReady(file + "]\n")
	var all sync.WaitGroup
	run := func(argv ...string) {
		all.Go(func() {
			if out, err := f.Host.Try(argv...); err != nil {
				t.Errorf("%q: %v\n%s", argv, err, out)
			}
		})
	}
	daemon.Signal(syscall.SIGSTOP)
	for i := range commands {
		run(f.Argv("drain", "--wait", fmt.Sprint("192.168.0.", 110+i))...)
	}
	for range 10 {
		run("curl", "-fsS", "-o", "/dev/null", "http://127.0.0.1:9117/metrics", "http://127.0.0.1:9117/readyz")
	}
	time.Sleep(2 * time.Second)
	daemon.Signal(syscall.SIGCONT)
	all.Wait()
	if got := strings.Count(f.Table(), " -r "); got != 1 {
		t.Errorf("the table has %d real servers, want 1:\n%s", got, f.Table())
	}
}
