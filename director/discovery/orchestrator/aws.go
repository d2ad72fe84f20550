package orchestrator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

const awsTimeout = time.Minute

// instanceID matches nothing that the program aws would take as an option, or as a file to read.
var instanceID = regexp.MustCompile(`^i-\w+$`)

// aws lists the instances of an auto-scaling group. Those that wait for their termination (lifecycle hook) are left out.
func (o *Lister) aws(ctx context.Context, l *list) error {
	var groups struct {
		AutoScalingGroups []struct {
			Instances []struct{ InstanceID, LifecycleState string }
		}
	}
	if err := o.runAWS(ctx, &groups, "autoscaling", "describe-auto-scaling-groups", "--auto-scaling-group-names", o.group); err != nil {
		return err
	}
	if len(groups.AutoScalingGroups) == 0 {
		return fmt.Errorf("there is no auto-scaling group %.64q; check the settings group and region", o.group)
	}
	members := groups.AutoScalingGroups[0].Instances
	if members == nil {
		return errors.New("aws autoscaling describe-auto-scaling-groups: the answer has no list of instances")
	}
	var ids []string
	for _, i := range members {
		switch {
		case i.LifecycleState == "" || !instanceID.MatchString(i.InstanceID):
			l.skip(fmt.Sprintf("instance %.64q", i.InstanceID), "it has no state, or its ID is not valid")
			l.doubtful = true
		case i.LifecycleState == "InService":
			ids = append(ids, i.InstanceID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	var answer struct {
		Reservations []struct {
			Instances []struct {
				InstanceID, PrivateIPAddress, IPv6Address string
				State                                     struct{ Name string }
			}
		}
	}
	if err := o.runAWS(ctx, &answer, append([]string{"ec2", "describe-instances", "--instance-ids"}, ids...)...); err != nil {
		return err
	}
	if len(answer.Reservations) == 0 {
		return errors.New("aws ec2 describe-instances: the answer has no instances")
	}
	described := 0
	for _, r := range answer.Reservations {
		described += len(r.Instances)
		for _, i := range r.Instances {
			if state := i.State.Name; state != "running" && state != "" {
				l.skip("instance "+i.InstanceID, "it is %s, although its group has it InService", state)
			} else {
				l.add("instance "+i.InstanceID, cmp.Or(i.PrivateIPAddress, i.IPv6Address), o.port, server{weight: 1})
			}
		}
	}
	l.doubtful = l.doubtful || described < len(ids)
	return nil
}

// runAWS runs AWS's own program, which knows all kinds of credentials and all endpoints.
func (o *Lister) runAWS(ctx context.Context, answer any, command ...string) error {
	ctx, cancel := context.WithTimeout(ctx, awsTimeout)
	defer cancel()
	args := append([]string{"--output", "json"}, command...)
	if o.region != "" {
		args = append([]string{"--region", o.region}, args...)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "aws", args...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	data, err := cmd.Output()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("the program aws is missing; install the package awscli, or on Ubuntu use AWS's own installer, not the snap")
	case ctx.Err() != nil:
		err = fmt.Errorf("no answer within %s", awsTimeout)
	case err == nil:
		err = decode(data, answer)
	case stderr.Len() > 0:
		err = errors.New(strings.TrimSpace(stderr.String()))
	}
	if err != nil {
		return fmt.Errorf("aws %s %s: %s", command[0], command[1], escape.Excerpt(err.Error()))
	}
	return nil
}
