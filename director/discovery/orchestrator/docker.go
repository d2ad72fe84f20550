package orchestrator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// container is an element of GET /containers/json in the Docker Engine API.
type container struct {
	ID              string
	Names           []string
	State           string
	Labels          map[string]string
	Ports           []containerPort
	HostConfig      struct{ NetworkMode string }
	NetworkSettings struct {
		Networks map[string]struct{ IPAddress, GlobalIPv6Address string }
	}
}

type containerPort struct {
	IP, Type                string
	PrivatePort, PublicPort int
}

// dockerFilter returns the query that selects what has a value.
func dockerFilter(name, value string) string {
	text, _ := json.Marshal(map[string][]string{name: {value}}) // strings always can be
	return "filters=" + url.QueryEscape(string(text))
}

// docker lists the running containers with the label.
func (o *Lister) docker(ctx context.Context, l *list) error {
	containers, err := getAll[container](ctx, o, "container", "/containers/json", dockerFilter("label", o.label))
	for c := range containers.all(l, "container") {
		l.doubtful = l.doubtful || c.State == ""
		if c.State != "running" {
			continue
		}
		name := fmt.Sprintf("container %.12s", c.ID)
		if len(c.Names) > 0 {
			name = "container " + strings.TrimPrefix(c.Names[0], "/")
		}
		weight, ok := l.weight(name, c.Labels)
		switch s := (server{weight: weight}); {
		case !ok:
		case c.HostConfig.NetworkMode == "host" && o.host.IsValid():
			l.add(name, o.host.String(), o.port, s)
		case c.HostConfig.NetworkMode == "host":
			l.skip(name, "it uses the network of the host; add the setting host=ADDRESS")
		case o.host.IsValid():
			o.addPublished(l, name, c, s)
		default:
			o.addInNetwork(l, name, c, s)
		}
	}
	return err
}

// addPublished adds the ports that a container has published at the address in the setting host.
func (o *Lister) addPublished(l *list, name string, c container, s server) {
	var exact, anyFamily []containerPort
	for _, p := range c.Ports {
		switch bound, _ := netip.ParseAddr(cmp.Or(p.IP, "0.0.0.0")); {
		case p.PrivatePort != o.port || p.PublicPort == 0:
		case bound == o.host || bound.IsUnspecified() && bound.Is4() == o.host.Is4():
			exact = append(exact, p)
		case bound == netip.IPv4Unspecified(): // before version 20.10, Docker shows only this for both families
			anyFamily = append(anyFamily, p)
		}
	}
	if exact == nil {
		exact = anyFamily
	}
	ports := withProtocol(exact, o.protocol, func(p containerPort) string { return p.Type })
	if len(ports) == 0 {
		l.skip(name, "its port %d is not published at %s", o.port, o.host)
	}
	for _, p := range ports {
		l.add(name, o.host.String(), p.PublicPort, s)
	}
}

// addInNetwork adds a container's own address.
func (o *Lister) addInNetwork(l *list, name string, c container, s server) {
	addrs := map[string]string{}
	for network, n := range c.NetworkSettings.Networks {
		if a := cmp.Or(n.IPAddress, n.GlobalIPv6Address); a != "" {
			addrs[network] = a
		}
	}
	if len(addrs) == 0 {
		l.skip(name, "it has no address")
		return
	}
	network := cmp.Or(o.network, slices.Min(slices.Collect(maps.Keys(addrs))))
	if addrs[network] == "" {
		l.skip(name, "it is not in the network %s, but in %s", network, namesOf(addrs))
		return
	}
	if o.network == "" && len(addrs) > 1 {
		l.warn("%s is in the networks %s; the first one is used unless you add the setting network=NAME", name, namesOf(addrs))
	}
	l.add(name, addrs[network], o.port, s)
}
