package discovery

import (
	"fmt"
	"strconv"

	"github.com/ipvsd/ipvsd/director/config"
)

// The limits of the labels are those of the keys in [[virtual.real]].
const (
	maxWeight = 65535
	maxTier   = 9
)

const example = `[{"targets": ["10.0.0.11:80"], "labels": {"weight": "2"}}]`

// maxValue is more than the text of a target, a weight or a tier needs.
const maxValue = 64

// group is an element of a list in Prometheus' formats file_sd and http_sd.
type group struct {
	targets []string
	surplus int            // further targets, beyond max; they are only counted
	labels  map[string]any // weight and tier, of all targets
}

// collector takes the elements of a list one by one. One mistake makes the whole list
// invalid: it may be the result of a program that failed.
type collector struct {
	most    int
	servers []Server
	surplus int
}

// addTarget adds a target to a group that is being read.
func (c *collector) addTarget(g *group, target string) {
	if len(c.servers)+len(g.targets) < c.most {
		g.targets = append(g.targets, target)
	} else {
		g.surplus++
	}
}

func (c *collector) add(g group) error {
	some := g.targets[:min(len(g.targets), 3)]
	weight, err := number(g.labels, "weight", 0, maxWeight)
	if err != nil {
		return fmt.Errorf("%.*q: %w", maxValue, some, err)
	}
	tier, err := number(g.labels, "tier", 1, maxTier)
	if err != nil {
		return fmt.Errorf("%.*q: %w", maxValue, some, err)
	}
	for _, target := range g.targets {
		addr, _, ok := config.ParseReal(target)
		if !ok {
			return fmt.Errorf("%.*q is not an IP address with or without a port, such as \"10.0.0.11:80\"", maxValue, target)
		}
		c.servers = append(c.servers, Server{addr, uint32(weight), tier})
	}
	c.surplus += g.surplus
	return nil
}

// result returns the list, after the error with which reading has ended.
func (c *collector) result(err error) ([]Server, error) {
	switch {
	case err != nil:
		return nil, err
	case c.surplus > 0:
		return nil, tooMany(len(c.servers) + c.surplus)
	}
	return c.servers, nil
}

// number returns the value of a label. The default is 1.
func number(labels map[string]any, name string, least, most int) (int, error) {
	v, ok := labels[name]
	if !ok {
		return 1, nil
	}
	n, err := strconv.Atoi(fmt.Sprint(v))
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("label %s = %q; write a number from %d to %d", name, fmt.Sprint(v), least, most)
	}
	return n, nil
}
