package status

import "slices"

const trackingCure = "a full connection tracking table also drops connections between directors, so fix that before you check the firewall"

// blameFullTracking puts a full connection tracking table first. It also drops new connections between the directors,
// which looks like a closed port.
func (s *Status) blameFullTracking() {
	at := slices.IndexFunc(s.Problems, func(p Problem) bool { return p.Code == "doctor" && p.Kind == "conntrack-full" })
	if at < 0 {
		return
	}
	s.Problems = slices.Concat(s.Problems[at:at+1], s.Problems[:at], s.Problems[at+1:])
	for i, p := range s.Problems {
		closedPort := p.Kind == "tcp" || p.Kind == "udp"
		if p.Code == "cluster" && closedPort {
			s.Problems[i].Cure = trackingCure
		}
	}
}
