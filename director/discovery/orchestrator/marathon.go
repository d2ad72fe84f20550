package orchestrator

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"unicode/utf8"
)

// marathonApp is an element of GET /v2/apps?embed=apps.tasks.
type marathonApp struct {
	ID        string
	Instances int // how many tasks should run
	Labels    map[string]string
	Container struct {
		PortMappings []marathonPort
		Docker       struct{ PortMappings []marathonPort } // before Marathon 1.5
	}
	Tasks []struct {
		ID, Host, State string
		Ports           []int // on the host; none in a container network without hostPort
		IPAddresses     []struct{ IPAddress string }
	}
}

// outOfSight are the states of a task that Mesos can't reach, although clients perhaps can.
var outOfSight = []string{"TASK_UNREACHABLE", "TASK_LOST", "TASK_UNKNOWN"}

type marathonPort struct{ ContainerPort int }

// marathonSelector writes NAME=VALUE as NAME==VALUE, and escapes the characters that a selector can't have, such as / and :.
func marathonSelector(label string) string {
	return regexp.MustCompile(`\\.|[=!]=|[^-\w.,() ]`).ReplaceAllStringFunc(label, func(part string) string {
		switch {
		case part == "=":
			return "=="
		case utf8.RuneCountInString(part) == 1:
			return `\` + part
		}
		return part
	})
}

// marathon lists the first port of the running tasks of the apps with the label.
func (o *Lister) marathon(ctx context.Context, l *list) error {
	var answer struct{ Apps entries[marathonApp] }
	if err := o.get(ctx, "/v2/apps", "label="+url.QueryEscape(marathonSelector(o.label))+"&embed=apps.tasks", &answer); err != nil {
		return err
	}
	if len(answer.Apps) == 0 {
		l.warn("no app has the label %s", o.label)
	}
	for app := range answer.Apps.all(l, "app") {
		weight, ok := l.weight("app "+app.ID, app.Labels)
		if !ok {
			continue
		}
		mappings := append(app.Container.PortMappings, app.Container.Docker.PortMappings...)
		running := 0
		for _, t := range app.Tasks {
			if t.State == "TASK_RUNNING" {
				running++
			}
			switch name, s := "task "+t.ID, (server{weight: weight}); {
			case t.State == "":
				l.skip(name, "it has no state")
				l.doubtful = true
			case slices.Contains(outOfSight, t.State):
				l.doubtful = true
			case t.State != "TASK_RUNNING":
			case len(t.Ports) > 0:
				l.addHost(ctx, name, t.Host, t.Ports[0], s)
			case len(t.IPAddresses) > 0 && len(mappings) > 0:
				l.add(name, t.IPAddresses[0].IPAddress, mappings[0].ContainerPort, s)
			default:
				l.skip(name, "it has no port")
			}
		}
		l.doubtful = l.doubtful || running < app.Instances // Marathon forgets unreachable tasks after expungeAfterSeconds
	}
	return answer.Apps.check("app")
}
