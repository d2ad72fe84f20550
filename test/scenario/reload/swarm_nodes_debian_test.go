//go:build debiankernel

package reload

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// dockerNode is a host with its own dockerd.
type dockerNode struct {
	*lab.Host
	t      *testing.T
	addr   string
	socket string // a second socket, which the test and other hosts can reach
}

func newDockerNode(t *testing.T, n *lab.Net, name, addr string) *dockerNode {
	d := &dockerNode{n.Host(name, addr+"/24"), t, addr, filepath.Join(t.TempDir(), "docker.sock")}
	d.Private("/run", "/etc/docker", "/var/lib/docker", "/opt/containerd")
	d.SetSysctl("net.ipv4.ip_forward", "0") // Docker then sets the policy of FORWARD to DROP, as on a new machine
	// The root is an initramfs, from which a container can't pivot. Compiling the usual seccomp filter takes long.
	p := d.Start("unshare", "--uts", "sh", "-ec", `echo "$0" >/proc/sys/kernel/hostname
		mount -t cgroup2 none /sys/fs/cgroup
		echo '{"defaultAction": "SCMP_ACT_ALLOW"}' >/etc/docker/seccomp.json
		DOCKER_RAMDISK=1 exec dockerd -H unix:///run/docker.sock -H "unix://$1" --storage-driver vfs --cgroup-parent "/$0" \
			--seccomp-profile /etc/docker/seccomp.json --log-level warn`, name, d.socket)
	t.Cleanup(func() {
		if out := p.Output(); t.Failed() {
			t.Logf("dockerd of %s:\n%s", name, out[max(0, len(out)-3000):])
		}
	})
	return d
}

// docker runs Docker's command on the node.
func (d *dockerNode) docker(args string) string {
	d.t.Helper()
	return strings.TrimSpace(d.Run("sh", "-c", "exec docker "+args))
}

// get asks Docker's API, which costs much less than the command.
func (d *dockerNode) get(path string, answer any) bool {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", d.socket) }
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	r, err := client.Get("http://docker" + path)
	if err != nil {
		return false
	}
	defer r.Body.Close()
	return r.StatusCode == http.StatusOK && json.NewDecoder(r.Body).Decode(answer) == nil
}

// swarm runs `docker swarm` to make the host a node.
func (d *dockerNode) swarm(args string) {
	d.t.Helper()
	d.docker("swarm " + args)
	// The namespace of the routing mesh inherits ip_forward from the kernel's first one, which on a real node is Docker's own.
	slowly(d.t, d.Name+" has the routing mesh", func() bool {
		_, err := d.Try("nsenter", "--net=/run/docker/netns/ingress_sbox", "sysctl", "net.ipv4.ip_forward=1")
		return err == nil
	})
}

// swarmNode is what a manager says about a node.
type swarmNode struct {
	Description   struct{ Hostname string }
	Status        struct{ State, Addr string }
	ManagerStatus struct{ Leader bool }
}

// awaitNode waits until this manager reports such a node.
func (d *dockerNode) awaitNode(what string, ok func(swarmNode) bool) (node swarmNode) {
	d.t.Helper()
	slowly(d.t, what, func() bool {
		var nodes []swarmNode
		if !d.get("/nodes", &nodes) {
			return false
		}
		i := slices.IndexFunc(nodes, ok)
		if i >= 0 {
			node = nodes[i]
		}
		return i >= 0
	})
	return node
}

// awaitContainers waits until this manager reports so many running containers.
func (d *dockerNode) awaitContainers(want int) {
	d.t.Helper()
	slowly(d.t, "the right containers run", func() bool {
		var tasks []struct {
			DesiredState string
			Status       struct{ State string }
		}
		running := 0
		d.get("/tasks", &tasks)
		for _, task := range tasks {
			if (task.Status.State == "running") != (task.DesiredState == "running") {
				return false
			}
			if task.Status.State == "running" {
				running++
			}
		}
		return running == want
	})
}

// slowly waits for something without taking the only processor from Docker.
func slowly(t *testing.T, what string, ok func() bool) {
	t.Helper()
	begin := time.Now()
	for ; !ok(); time.Sleep(time.Second) {
		if time.Since(begin) > 90*time.Second {
			t.Fatalf("not within 90 s: %s", what)
		}
	}
	t.Logf("after %.0f s: %s", time.Since(begin).Seconds(), what)
}
