package orchestrator

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// nomadInstance is an element of GET /v1/service/NAME.
type nomadInstance struct {
	AllocID, Address string
	Port             int
	Tags             []string
}

// nomad lists the instances of a service in Nomad's own registry. That list is never complete: Nomad deletes
// the instances of a node that misses its heartbeats, and their tasks go on serving.
func (o *Lister) nomad(ctx context.Context, l *list) error {
	l.doubtful = true
	name, query, _ := strings.Cut(o.service, "?") // the name may have a query for the API
	if o.namespace != "" {
		query = strings.TrimSuffix("namespace="+url.QueryEscape(o.namespace)+"&"+query, "&")
	}
	instances, err := getAll[nomadInstance](ctx, o, "instance", "/v1/service/"+name, query)
	for i := range instances.all(l, "instance") {
		if o.tag == "" || slices.Contains(i.Tags, o.tag) {
			l.addHost(ctx, fmt.Sprintf("allocation %.8s", i.AllocID), i.Address, i.Port, server{weight: 1})
		}
	}
	switch {
	case len(instances) == 0:
		l.warn("the service %s has no instance; check its name, the setting namespace, and `nomad node status`", name)
	case len(l.servers)+len(l.skipped) == 0:
		l.warn("no instance of the service %s has the tag %s", name, o.tag)
	}
	return err
}
