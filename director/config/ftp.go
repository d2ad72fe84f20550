package config

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// FTPPort is the only port that IPVS treats as FTP by itself: the persistence of a virtual
// service on it also covers the data connections (ip_vs_service_find, ip_vs_sched_persist).
const FTPPort = 21

// firstDataPort is the lowest port that FTP servers use for passive data connections.
const firstDataPort = 1024

// FTPService is a virtual service for FTP whose data connections have no virtual service of
// their own. Passive FTP then needs persistence, or with nat the kernel module ip_vs_ftp.
type FTPService struct {
	Virtual
	Control     netip.AddrPort // where clients log in
	NAT, Direct bool           // it has real servers with nat; with dr or tun
}

// Persistent reports whether persistence sends the data connections to the real server of
// the control connection.
func (s FTPService) Persistent() bool {
	return s.Service.Timeout > 0 && (s.Service.Addr.Port() == FTPPort || s.hasDataPorts())
}

// hasDataPorts reports whether the director marks a range of ports that may be that of the data connections.
func (v Virtual) hasDataPorts() bool {
	return slices.ContainsFunc(v.Marked, func(p Ports) bool { return p.isRange() && p.Last >= firstDataPort })
}

// FTPServices returns the FTP services of the configuration.
func (c *Config) FTPServices() (list []FTPService) {
	hasData := c.dataServices()
	for _, v := range c.Virtuals {
		control, isFTP := v.ftpControl()
		if !isFTP || len(v.Marked) == 0 && hasData(v) { // only one persistence can keep a mark's data on its server
			continue
		}
		direct := v.forwardsBy(table.DR) || v.forwardsBy(table.Tun)
		list = append(list, FTPService{v, control, v.forwardsBy(table.NAT), direct})
	}
	return list
}

// FTPWithoutModule returns the virtual services with nat through which passive FTP on port 21
// works without ip_vs_ftp, if the servers announce the VIP in their answer to PASV. Loading the
// module would break that: it sends the data connection to the announced address.
func (c *Config) FTPWithoutModule() (list []Virtual) {
	hasData := c.dataServices()
	for _, v := range c.Virtuals {
		port := v.Service.Addr.Port() // 0 also for a firewall mark
		if v.Service.Family != table.IPv4 || !v.forwardsBy(table.NAT) || v.Service.Protocol != table.TCP && v.Service.Protocol != 0 {
			continue
		}
		if len(v.Marked) > 0 && !v.Overlaps(Ports{v.FirstVIP(), table.TCP, FTPPort, FTPPort}) {
			continue
		}
		if port == 0 || port == FTPPort && (v.Service.Timeout > 0 || hasData(v)) {
			list = append(list, v)
		}
	}
	return list
}

// dataServices returns a function that reports whether another virtual service may carry the data connections of one.
func (c *Config) dataServices() func(Virtual) bool {
	byAddr := sync.OnceValue(func() map[netip.Addr][]*Virtual { // firewall marks have the zero address
		all := make(map[netip.Addr][]*Virtual)
		for i, v := range c.Virtuals {
			all[v.Service.Addr.Addr()] = append(all[v.Service.Addr.Addr()], &c.Virtuals[i])
		}
		return all
	})
	return func(v Virtual) bool {
		carries := func(other *Virtual) bool { return v.mayLeaveDataTo(*other) }
		return slices.ContainsFunc(byAddr()[v.Service.Addr.Addr()], carries) || slices.ContainsFunc(byAddr()[netip.Addr{}], carries)
	}
}

// forwardsBy reports whether a real server uses the method, or one that is discovered will.
func (v Virtual) forwardsBy(method table.Forward) bool {
	return v.Discover != nil && v.method == method || slices.ContainsFunc(v.Reals, func(r Real) bool { return r.Forward == method })
}

// ftpControl returns the address and port on which clients log in, if the service is for FTP.
func (v Virtual) ftpControl() (control netip.AddrPort, isFTP bool) {
	for _, at := range v.SinglePorts(table.TCP) {
		if v.isFTP(at.Port()) {
			return at, true
		}
	}
	return control, false
}

// isFTP reports whether one of the service's ports is FTP's, or has a check of type ftp.
func (v Virtual) isFTP(port uint16) bool {
	if port == 0 {
		return false
	}
	return port == FTPPort || slices.ContainsFunc(v.Reals, func(r Real) bool {
		return r.AnyCheck(func(s checker.Spec) bool {
			realPort := cmp.Or(r.Addr.Port(), port)
			return s.Type == checker.FTP && (s.Target.Port() == realPort || s.Via.IsValid() && s.Target.Port() == port)
		})
	})
}

// mayLeaveDataTo reports whether another virtual service may carry the data connections of
// this one: it leads to the same real servers, from a firewall mark, all ports or a high port.
// The other one must have the same address, or a firewall mark.
func (v Virtual) mayLeaveDataTo(other Virtual) bool {
	key, port := other.Service.ServiceKey, other.Service.Addr.Port()
	marked := other.HandMarked() && key.Family == v.Service.Family || other.hasDataPorts() && other.MayHaveVIP(v.FirstVIP())
	high := key.Protocol == table.TCP && (port == 0 || port >= firstDataPort)
	if key == v.Service.ServiceKey || !marked && !high {
		return false
	}
	return v.Discover != nil && other.Discover != nil || slices.ContainsFunc(other.Reals, func(o Real) bool {
		// Nothing listens on a data port, so a check of that port shows another service.
		unrelated := o.AnyCheck(func(s checker.Spec) bool { return s.Uses("method") || port != 0 && s.Target.Port() == o.Addr.Port() })
		return !unrelated && slices.ContainsFunc(v.Reals, func(r Real) bool { return r.Addr.Addr() == o.Addr.Addr() })
	})
}
