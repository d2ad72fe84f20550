package doctor

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
)

func TestKubeProxyExcludesVIPs(t *testing.T) {
	h := newHost(t)
	h.link("proc/7/cwd", "/")
	h.write("proc/7/root/default.conf", "mode: ipvs\nipvs:\n  excludeCIDRs: null\n")
	h.write("proc/7/root/excluding.conf", "mode: ipvs\nipvs:\n  excludeCIDRs:\n  - 192.0.2.105/32\n")
	h.write("proc/7/root/damaged.conf", "ipvs: [")
	for command, want := range map[string]string{
		"kube-proxy": "owner",
		"kube-proxy --ipvs-exclude-cidrs=192.0.2.105/32":                     "",
		"kube-proxy --ipvs-exclude-cidrs 10.0.0.0/8,192.0.2.0/24":            "",
		"kube-proxy --ipvs-exclude-cidrs=10.0.0.0/8":                         "owner",
		"kube-proxy --config=/excluding.conf":                                "",
		"kube-proxy --config default.conf --ipvs-exclude-cidrs=192.0.2.0/24": "owner",
		"kube-proxy --config=/missing.conf":                                  "owner-note",
		"kube-proxy --config=/damaged.conf":                                  "owner-note",
		"k3s server":                                                         "owner-note",
	} {
		f, args := healthy(), strings.Fields(command)
		f.Net.Links = append(f.Net.Links, vip.Link{Name: kubeLink})
		f.Processes = []Process{{7, args[0], args}}
		f.kubeProxy = h.kubeProxy(f.Processes)
		if got := checksOf(f); got != want {
			t.Errorf("%s: got the findings %q, want %q", command, got, want)
		}
	}
}
