package manual

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// walk is a walk through the page on the page's machines.
type walk struct {
	t     *testing.T
	hosts map[string]*lab.Host
	dir   string
	env   []string

	beside []context.CancelFunc // each ends a block that runs in the background
	typed  []string             // the blocks that ran, with their output
}

// TestGuide does what the pages of the guide tell a person to do, in their order and as it
// is written there, and sees what they say that one sees. The tutorial builds the farm for the
// other pages. Only apt, systemctl, reboot and scp are replaced, by those in testdata/tutorial.
func TestGuide(t *testing.T) {
	w := newWalk(t, furtherDirectors...)
	w.env = append(w.env, "COLUMNS=80") // the output of a terminal
	var last []*block
	pages := []string{"docs/tutorial.md", "docs/troubleshooting.md", "docs/operations.md", "docs/schedulers.md", "docs/guide.md"}
	for _, page := range pages {
		var now []*block
		for _, b := range readPage(t, page) {
			if b.last {
				last = append(last, b)
			} else {
				now = append(now, b)
			}
		}
		w.runAll(now)
	}
	w.runAll(last)
}

// runAll runs blocks in their order, and then ends those that run in the background.
func (w *walk) runAll(blocks []*block) {
	for _, b := range blocks {
		for _, name := range b.hosts {
			w.run(b, name)
		}
	}
	for _, stop := range w.beside {
		stop()
	}
}

// walkHost is a machine of a page.
type walkHost struct{ name, address string }

// furtherDirectors are those that docs/operations.md adds.
var furtherDirectors = []walkHost{{"lb3", "192.168.0.108"}, {"lb4", "192.168.0.109"}}

// newWalk builds the machines as the page assumes them: bare, in one network
// with a gateway, and each with a disk of its own.
func newWalk(t *testing.T, more ...walkHost) *walk {
	t.Helper()
	w := &walk{t: t, hosts: map[string]*lab.Host{}, dir: t.TempDir()}
	// The transcript is long, so it follows the message of a failure.
	t.Cleanup(func() { t.Log(strings.Join(w.typed, "")) })
	shims, err := filepath.Abs("testdata/tutorial")
	if err != nil {
		t.Fatal(err)
	}
	list := filepath.Join(w.dir, "hosts")
	w.env = append(os.Environ(), "LC_ALL=C.UTF-8", "TUTORIAL_HOSTS="+list,
		"PATH="+shims+":"+os.Getenv("PATH"))
	n := lab.New(t)
	n.Host("gateway", "192.168.0.1/24")
	var text strings.Builder
	for _, m := range append([]walkHost{
		{"web1", "192.168.0.101"},
		{"web2", "192.168.0.102"},
		{"web3", "192.168.0.106"},
		{"web4", "192.168.0.107"},
		{"lb1", "192.168.0.103"},
		{"lb2", "192.168.0.104"},
		{"client", "192.168.0.10"},
	}, more...) {
		h := n.Host(m.name, m.address+"/24")
		h.Route("default", "192.168.0.1")
		h.Own("/etc", "/var", "/run", "/usr/bin")
		h.Run("sh", "-c", bare)
		w.hosts[m.name] = h
		fmt.Fprintln(&text, m.address, h.Start("sleep", "infinity").PID())
		// The page leaves daemons behind, and a broken test does, too.
		t.Cleanup(func() { _ = w.command(context.Background(), h, "systemctl poweroff -ff").Run() })
	}
	farm.WriteFile(t, list, text.String(), 0o644)
	return w
}

// bare is what a fresh machine has, whatever this one's disk is like: its network
// is run by systemd-networkd, and nothing was served or balanced before.
const bare = `rm -rf /usr/bin/ipvsd /etc/ipvsd /var/lib/ipvsd /var/www/html/*
mkdir -p /etc/systemd/network /etc/systemd/system/multi-user.target.wants
ln -sf /lib/systemd/system/systemd-networkd.service /etc/systemd/system/multi-user.target.wants/
printf '[Match]\nName=eth0\n' >/etc/systemd/network/10-eth0.network
`

func (w *walk) run(b *block, name string) {
	w.t.Helper()
	h := w.hosts[name]
	if h == nil {
		w.t.Fatalf("%s: there is no machine %q", b.place, name)
	}
	if b.table {
		w.edit(b, h)
		return
	}
	if b.beside {
		ctx, stop := context.WithCancel(w.t.Context())
		w.beside = append(w.beside, stop)
		h.StartCmd(w.command(ctx, h, b.text))
		return
	}
	began := time.Now()
	for {
		problem := w.once(b, h)
		switch {
		case problem == "":
			return
		case b.again && time.Since(began) < scenario.Patience:
			time.Sleep(500 * time.Millisecond)
		default:
			w.t.Fatalf("%s, on %s: %s\n%s", b.place, name, problem, w.logs())
		}
	}
}

// edit writes a table into the configuration file of a host.
func (w *walk) edit(b *block, h *lab.Host) {
	const name = "/etc/ipvsd/ipvsd.toml"
	err := h.Do(func() error {
		file, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(name, []byte(withTable(string(file), b.text)), 0o644)
	})
	if err != nil {
		w.t.Fatalf("%s, on %s: %v", b.place, h.Name, err)
	}
}

// once runs a block and says what is not as the page has it, or "".
func (w *walk) once(b *block, h *lab.Host) string {
	ctx, cancel := context.WithTimeout(w.t.Context(), scenario.Patience)
	defer cancel()
	out, err := w.command(ctx, h, b.text).CombinedOutput()
	code := farm.ExitStatus(w.t, err)
	if warned := b.warns && code == 2; code != b.exit && !warned {
		return fmt.Sprintf("exit status %d, want %d\n%s", code, b.exit, out)
	}
	w.typed = append(w.typed, fmt.Sprintf("%s# %s%s", h.Name, b.text, out))
	if b.output == nil {
		return ""
	}
	return differs(b.output, string(out))
}

// command is a text for the shell of a host. It fails with its first command
// that does.
func (w *walk) command(ctx context.Context, h *lab.Host, text string) *lab.Cmd {
	cmd := h.Command(ctx, "bash", "-ec", text)
	cmd.Dir, cmd.Env = w.dir, w.env
	return cmd
}

// logs is what the directors wrote.
func (w *walk) logs() string {
	var b strings.Builder
	for _, name := range []string{"lb1", "lb2"} {
		_ = w.hosts[name].Do(func() error {
			log, _ := os.ReadFile("/run/ipvsd.log") // none: it was never started
			fmt.Fprintf(&b, "--- %s\n%s", name, log)
			return nil
		})
	}
	return b.String()
}
