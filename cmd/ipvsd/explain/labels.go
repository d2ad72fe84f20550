package explain

import (
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

// virtualLabel returns the words for the virtual service with this name. Only a running director knows its ports.
func (s *explainer) virtualLabel(name string) string {
	if s.status == nil {
		return name
	}
	if i := slices.IndexFunc(s.status.Virtuals, func(v status.Virtual) bool { return v.Name == name }); i >= 0 {
		return s.status.Virtuals[i].Label()
	}
	return name
}

// realInCommand leaves out the port 0 of a real server, unless the command would then mean its other ports, too.
func (s *explainer) realInCommand(address string) string {
	machine := config.WithoutZeroPort(address)
	isOtherPort := func(r status.Real) bool { return r.Address != address && config.MatchReal(machine, "", r.Address) }
	hasOtherPort := func(v status.Virtual) bool { return slices.ContainsFunc(v.Reals, isOtherPort) }
	if machine == address || slices.ContainsFunc(s.status.Virtuals, hasOtherPort) {
		return address
	}
	return machine
}
