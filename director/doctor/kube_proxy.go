package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/ipvsd/ipvsd/director/config"
)

// kubeProxyFacts say which virtual services kube-proxy leaves alone in its mode ipvs.
type kubeProxyFacts struct {
	Excluded []netip.Prefix
	Unread   string // why that is unknown
}

func (s Sources) kubeProxy(processes []Process) (facts kubeProxyFacts) {
	i := slices.IndexFunc(processes, func(p Process) bool { return p.Name == "kube-proxy" })
	if i < 0 {
		return kubeProxyFacts{Unread: "it may be a part of another program, such as k3s"}
	}
	cidrs, err := s.excludedCIDRs(processes[i])
	if err != nil {
		facts.Unread = withPermissionHint(err).Error()
	}
	for _, text := range cidrs {
		if cidr, err := netip.ParsePrefix(text); err == nil {
			facts.Excluded = append(facts.Excluded, cidr)
		}
	}
	return facts
}

// excludedCIDRs reads the option of kube-proxy, or the configuration file that replaces its options.
func (s Sources) excludedCIDRs(p Process) ([]string, error) {
	named := optionValues(p.Args, "--config")
	if len(named) == 0 {
		return strings.Split(strings.Join(optionValues(p.Args, "--ipvs-exclude-cidrs"), ","), ","), nil
	}
	files, file, err := s.filesOf(p.PID, named[len(named)-1])
	if err != nil {
		return nil, err
	}
	data, err := files.read(file)
	if err != nil {
		return nil, err
	}
	var settings struct {
		IPVS struct {
			ExcludeCIDRs []string `yaml:"excludeCIDRs"`
		}
	}
	if yaml.Unmarshal(data, &settings) != nil { // the error would quote the file
		return nil, fmt.Errorf("%s is no configuration in YAML", file)
	}
	return settings.IPVS.ExcludeCIDRs, nil
}

// optionValues finds both "--name=value" and "--name value".
func optionValues(args []string, name string) (values []string) {
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, name+"="); ok {
			values = append(values, value)
		} else if arg == name && i+1 < len(args) {
			values = append(values, args[i+1])
		}
	}
	return values
}

// spares reports whether kube-proxy leaves alone all virtual services that have an address.
// It deletes a virtual service by its address and port, so it can't delete a firewall mark.
func (k kubeProxyFacts) spares(cfg *config.Config) bool {
	return len(k.Excluded) > 0 && !slices.ContainsFunc(cfg.Virtuals, func(v config.Virtual) bool {
		contains := func(cidr netip.Prefix) bool { return cidr.Contains(v.Service.Addr.Addr()) }
		return v.Service.FWMark == 0 && !slices.ContainsFunc(k.Excluded, contains)
	})
}
