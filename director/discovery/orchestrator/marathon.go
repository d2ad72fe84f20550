package orchestrator

import (
	"context"
	"net/url"
	"regexp"
)

// marathonApp is an element of GET /v2/apps?embed=apps.tasks.
type marathonApp struct {
	ID        string
	Labels    map[string]string
	Container struct {
		PortMappings []struct{ ContainerPort int }
	}
	Tasks []struct {
		ID, Host, State string
		Ports           []int // on the host; none in a container network without hostPort
		IPAddresses     []struct{ IPAddress string }
	}
}

// singleEquals finds the = of NAME=VALUE, which Marathon's selectors write as ==.
var singleEquals = regexp.MustCompile(`([^=!\\])=([^=])`)

// marathon lists the first port of the running tasks of the apps with the label.
func (o *Lister) marathon(ctx context.Context, l *list) error {
	var answer struct{ Apps entries[marathonApp] }
	selector := singleEquals.ReplaceAllString(o.label, "$1==$2")
	if err := o.get(ctx, "/v2/apps", "label="+url.QueryEscape(selector)+"&embed=apps.tasks", &answer); err != nil {
		return err
	}
	apps, err := answer.Apps.decode(l, "app")
	if len(apps) == 0 {
		l.warn("no app has the label %s", o.label)
	}
	for _, app := range apps {
		weight, ok := l.weight("app "+app.ID, app.Labels)
		if !ok {
			continue
		}
		for _, t := range app.Tasks {
			switch name, s := "task "+t.ID, (server{weight: weight}); {
			case t.State == "TASK_UNREACHABLE": // for Mesos, and perhaps not for clients
				l.doubtful = true
			case t.State != "TASK_RUNNING":
			case len(t.Ports) > 0:
				l.addHost(ctx, name, t.Host, t.Ports[0], s)
			case len(t.IPAddresses) > 0 && len(app.Container.PortMappings) > 0:
				l.add(name, t.IPAddresses[0].IPAddress, app.Container.PortMappings[0].ContainerPort, s)
			default:
				l.skip(name, "it has no port")
			}
		}
	}
	return err
}
