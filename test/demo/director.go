package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	configPath = "/etc/ipvsd/ipvsd.toml"
	keyPath    = "/etc/ipvsd/cluster.key"
)

// director is a director in the demo. It uses the default paths, in folders that are
// private to its host, so the commands are the same as on a real director.
type director struct {
	name   string
	net    *network
	host   *lab.Host
	procs  []*lab.Proc // the last one is the running process
	client *api.Client
}

// daemon prepares a director without starting it.
func (f *network) daemon(h *lab.Host) *director {
	d := &director{name: h.Name, net: f, host: h}
	h.Private("/etc", "/run/ipvsd", "/var/lib")
	if f.router == nil {
		h.Route("default", clientAddress)
	}
	f.must(h.Do(func() error { return os.Mkdir("/etc/ipvsd", 0o755) }))
	d.write(configPath, f.config, 0o644)
	return d
}

func (d *director) write(path, text string, mode os.FileMode) {
	d.net.must(d.host.Do(func() error { return os.WriteFile(path, []byte(text), mode) }))
}

func (d *director) read(path string) string {
	var b []byte
	d.net.must(d.host.Do(func() (err error) {
		b, err = os.ReadFile(path)
		return err
	}))
	return string(b)
}

// start starts the daemon. The control socket is in a private folder of the host, so it is
// reached through /proc/PID/root.
func (d *director) start() {
	p := d.host.Start(d.net.exe, "director")
	d.procs = append(d.procs, p)
	d.client = api.NewClient(fmt.Sprintf("/proc/%d/root%s", p.PID(), api.DefaultSocket))
}

func (d *director) proc() *lab.Proc { return d.procs[len(d.procs)-1] }

// stop stops the daemon with SIGTERM, as systemd does.
func (d *director) stop() error {
	d.proc().Signal(syscall.SIGTERM)
	if err := d.proc().Wait(10 * time.Second); err != nil {
		return fmt.Errorf("ipvsd director on %s after SIGTERM: %v", d.name, err)
	}
	return nil
}

// crash simulates a crash of the machine: it disconnects the host and kills the daemon.
func (d *director) crash() {
	d.host.Cut()
	d.proc().Kill()
}

// hasVIP reports whether the director's kernel has the virtual address.
func (d *director) hasVIP() bool {
	for _, p := range d.host.Addrs("eth0") {
		if p.Addr().String() == vip {
			return true
		}
	}
	return false
}

// view is the status of a director, with methods for the conditions that the demo checks.
type view struct{ status.Status }

func (d *director) status(ctx context.Context) (view, error) {
	s, err := d.client.Status(ctx)
	if err == nil && (s.Cluster == nil || len(s.Cluster.Groups) == 0) {
		err = errors.New("the director knows of no cluster")
	}
	return view{s}, err
}

// group returns the only group of addresses.
func (v view) group() *cluster.GroupStatus { return &v.Cluster.Groups[0] }

// complete reports whether the director is ready and sees all other directors as alive.
func (v view) complete() bool {
	alive := func(m cluster.Member) bool { return m.State == "alive" }
	return v.Ready && len(v.Cluster.Members) == 2 && alive(v.Cluster.Members[0]) && alive(v.Cluster.Members[1]) &&
		v.group().Holder != "" && v.Cluster.Sync.Running
}

// holds reports whether the director has the address and has announced it.
func (v view) holds() bool {
	return v.Active && !slices.ContainsFunc(v.Addresses, func(a status.Address) bool {
		return a.State != status.AddressAdded || a.Error != ""
	})
}

// real returns the status of a web server by its address.
func (v view) real(addr string) status.Real {
	for _, s := range v.Virtuals {
		for _, r := range s.Reals {
			if r.Address == addr {
				return r
			}
		}
	}
	return status.Real{}
}

// withOnly returns the status with only one virtual service, for a short table.
func (v view) withOnly(virtual string) status.Status {
	s := v.Status
	s.Virtuals = slices.DeleteFunc(slices.Clone(s.Virtuals), func(x status.Virtual) bool { return x.Name != virtual })
	return s
}
