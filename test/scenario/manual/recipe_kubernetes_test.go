//go:build recipes

package manual

import (
	"net/netip"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRecipeKubernetes does what docs/kubernetes.md says, with the kubeadm, kube-apiserver, kubectl and etcd in PATH.
// cp1 and cp2 have an API server. cp3 has etcd and no API server, so the VIP must not move there.
func TestRecipeKubernetes(t *testing.T) {
	r := newRecipe(t, "docs/kubernetes.md", map[string]string{"cp1": "web1", "cp2": "web2", "cp3": "lb1", "lb": "lb2"})
	r.env = append(r.env, "KUBECONFIG="+filepath.Join(r.dir, "super-admin.conf"), "HOME="+r.dir)
	holds := func(name string) bool {
		return slices.Contains(r.hosts[name].Addrs("eth0"), netip.MustParsePrefix(farm.VIP4+"/32"))
	}
	r.runUntil("ipvsd cluster keygen")
	for _, name := range []string{"cp1", "cp2", "cp3"} { // the lab's hosts see each other's processes
		r.sh(name, "ln -s $(command -v kube-apiserver) apiserver-"+name+"; sed -i s/kube-apiserver/apiserver-"+name+"/ /etc/ipvsd/ipvsd.toml")
	}
	r.runUntil("kubectl")
	lab.Eventually(t, "a node holds the VIP before an API server runs", func() bool { return holds("cp1") || holds("cp2") || holds("cp3") })

	// With the version, kubeadm doesn't ask the internet for the latest one.
	r.sh("cp1", `flags="--cert-dir $PWD --kubernetes-version $(kubeadm version -o short)"
kubeadm init phase certs ca $flags
kubeadm init phase certs apiserver $flags --control-plane-endpoint 192.168.0.105:6443
kubeadm init phase kubeconfig super-admin $flags --control-plane-endpoint 192.168.0.105:6443 --kubeconfig-dir $PWD`)
	const etcd = "http://192.168.0.103:2379"
	r.serve("cp3", "etcd --data-dir /run/etcd --listen-client-urls "+etcd+" --advertise-client-urls "+etcd)
	servers := map[string]*lab.Proc{}
	start := func(name string) {
		servers[name] = r.serve(name, "./apiserver-"+name+" --etcd-servers "+etcd+" --authorization-mode Node,RBAC --client-ca-file ca.crt"+
			" --tls-cert-file apiserver.crt --tls-private-key-file apiserver.key --service-cluster-ip-range 10.96.0.0/16"+
			" --service-account-issuer lab --service-account-key-file ca.key --service-account-signing-key-file ca.key --watch-cache=false")
		r.await(name, "curl -fsk https://127.0.0.1:6443/readyz")
	}
	start("cp1")
	start("cp2")
	r.runUntil("systemctl stop ipvsd")

	const kubectl = "kubectl --request-timeout 2s "
	holder, other := "cp1", "cp2"
	if holds(other) {
		holder, other = other, holder
	}
	r.sh("client", kubectl+"create namespace before")

	t.Logf("the API server of %s hangs", holder)
	servers[holder].Signal(syscall.SIGSTOP)
	lab.Eventually(t, other+" holds the VIP", func() bool { return holds(other) && !holds(holder) })
	r.sh(holder, kubectl+"get namespace before")
	servers[holder].Signal(syscall.SIGCONT)
	r.await(holder, "curl -fsk https://127.0.0.1:6443/readyz")
	time.Sleep(5 * time.Second) // the track passes again

	t.Logf("%s loses its network", other)
	r.hosts[other].Cut()
	lab.Eventually(t, holder+" holds the VIP", func() bool { return holds(holder) })
	r.sh("client", kubectl+"create namespace after")
	r.hosts[other].Heal()
	r.await(other, "curl -fsk https://127.0.0.1:6443/readyz")

	t.Logf("the API server of %s crashes", holder)
	time.Sleep(5 * time.Second) // the track of the other one passes again
	servers[holder].Kill()
	lab.Within(t, 2*time.Second, other+" holds the VIP", func() bool { return holds(other) })
	start(holder)

	t.Log("a separate director")
	r.sh("cp2", "sysctl -w net.ipv4.ip_forward=1") // as on every node of Kubernetes
	r.runUntil("[[virtual]]")
	r.runUntil("ipvsd realserver setup")
	lab.Eventually(t, "lb holds the VIP", func() bool { return holds("lb") })
	r.await("lb", "ipvsadm -Sn | grep -e '-t .* -r 192.168.0.101:6443 -g -w 1'")
	r.await("lb", "ipvsd status | grep '192.168.0.102:6443 is down'")
	for _, name := range []string{"client", "cp1", "cp2"} {
		r.sh(name, "for i in 1 2 3 4; do curl -fsm 5 --cacert ca.crt https://192.168.0.105:6443/readyz; done")
	}

	t.Log("the other nodes have joined")
	r.runRest()
	r.await("lb", "test $(ipvsadm -Sn | grep -c -e '-t .* -r 192.168.0.10[12]:6443 -g -w 1') = 2")
	r.sh("client", "for i in 1 2 3 4; do curl -fs --cacert ca.crt https://192.168.0.105:6443/readyz; done")
	r.await("lb", `test $(ipvsadm -Ln -t 192.168.0.105:6443 --stats | awk '/-> 192.168.0.10[12]:/ && $3 > 0' | wc -l) = 2`)
	servers["cp1"].Kill()
	r.await("lb", "ipvsadm -Sn | grep -e '-t .* -r 192.168.0.101:6443 -g -w 0'")
	r.sh("client", kubectl+"get namespace before after")
	r.sh("cp2", kubectl+"get namespace before after")
}
