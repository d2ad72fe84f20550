package initfile

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// farm is what `ipvsd init` knows. Its set methods take the answers, in their order, and compare them with the machine.
type farm struct {
	machine vip.KernelState
	paths   farmPaths

	services  []netip.AddrPort
	reals     []netip.Addr
	names     map[netip.Addr]string // of the real servers that have one
	directors []netip.AddrPort      // none: a single director
	elsewhere bool                  // this machine is none of the directors
}

// splitList splits a list as people type it, or copy it from a file.
func splitList(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return unicode.IsSpace(c) || strings.ContainsRune(",;\"'\ufeff", c) })
}

// parseHost parses the address of one machine. The port is 0 if there is none.
func (f *farm) parseHost(text string) (netip.AddrPort, error) {
	if isNumber(text) {
		return netip.AddrPort{}, fmt.Errorf("%s is a number, not an address; write the whole address", escape.Excerpt(text))
	}
	a, err := config.ParseAddress(text)
	if err != nil {
		return a, errors.New(escape.Excerpt(err.Error()))
	}
	if a.Addr().IsLinkLocalUnicast() {
		return a, fmt.Errorf("%s is link-local, so it is valid on one link only; write a different address", a.Addr())
	}
	for _, h := range f.machine.Subnets(a.Addr()) {
		if what := config.NetworkOrBroadcast(netip.PrefixFrom(a.Addr(), h.Addr.Bits())); what != "" {
			return a, fmt.Errorf("in %s, %s is the %s; write the address of a host", h.Addr.Masked(), a.Addr(), what)
		}
	}
	return a, nil
}

func isNumber(text string) bool { return strings.Trim(text, "0123456789") == "" }

// setServices takes addresses with ports. A number is a port of the address before it.
func (f *farm) setServices(list []string) (warnings []string, err error) {
	f.services = nil
	var last netip.Addr
	for i, text := range list {
		if isNumber(text) && last.IsValid() {
			text = net.JoinHostPort(last.String(), text)
		}
		a, err := f.parseHost(text)
		if err != nil {
			return nil, err
		}
		if last = a.Addr(); a.Port() == 0 {
			if i+1 < len(list) && isNumber(list[i+1]) {
				continue
			}
			a = netip.AddrPortFrom(last, 80)
			warnings = append(warnings, fmt.Sprintf("%s has no port, so the virtual service is %s", last, a))
		}
		f.services = appendNew(f.services, a)
	}
	if len(f.services) == 0 {
		return nil, errors.New("an address is needed, such as 192.168.0.105:80")
	}
	for _, a := range f.vips() {
		if w := f.vipWarning(a); w != "" {
			warnings = append(warnings, w)
		}
	}
	return warnings, nil
}

func (f *farm) vipWarning(a netip.Addr) string {
	name, err := f.machine.InterfaceFor(a)
	switch {
	case a.IsLoopback(): // the file's own warnings cover it
	case f.isOwn(a):
		return fmt.Sprintf("%s is this machine's own address. It can't move to another director, and real servers that have it, too, "+
			"can't answer this machine's checks; choose an unused address", a)
	case slices.ContainsFunc(f.machine.Defaults, func(d vip.Default) bool { return d.Gateway == a }):
		return fmt.Sprintf("%s is the address of this machine's gateway; choose an unused address", a)
	case err != nil:
		return err.Error()
	case len(f.machine.Subnets(a)) == 0:
		return fmt.Sprintf("%s is in no subnet of this machine, which has %s. "+
			"It goes on %s, and clients reach it only if a router sends it there", a, f.ownAddresses(), name)
	}
	return ""
}

func (f *farm) setReals(list []string) (warnings []string, err error) {
	f.reals, f.names = nil, map[netip.Addr]string{}
	for _, text := range list {
		a, err := f.parseReal(text)
		if err != nil {
			return nil, err
		}
		services := slices.DeleteFunc(slices.Clone(f.services), func(s netip.AddrPort) bool { return s.Addr().Is6() != a.Addr().Is6() })
		switch {
		case len(services) == 0:
			return nil, fmt.Errorf("%s and the VIP %s have different IP versions; direct routing needs the same version", a.Addr(), f.vips()[0])
		case slices.Contains(f.vips(), a.Addr()):
			return nil, fmt.Errorf("%s is the VIP; write the real server's own address", a.Addr())
		case a.Port() != 0 && !slices.ContainsFunc(services, func(s netip.AddrPort) bool { return s.Port() == a.Port() }):
			return nil, fmt.Errorf("%s: direct routing can't change the port; let the server listen on port %d and leave the port out, "+
				"or use NAT as in %s", a, services[0].Port(), natExample)
		}
		f.reals = appendNew(f.reals, a.Addr())
	}
	for _, a := range f.vips() {
		if len(f.realsOf(a)) == 0 {
			return nil, fmt.Errorf("%s needs a real server; write their addresses, with commas between them", a)
		}
	}
	far := slices.DeleteFunc(slices.Clone(f.reals), func(a netip.Addr) bool { return f.isOwn(a) || len(f.machine.Subnets(a)) > 0 })
	if len(far) > 0 {
		warnings = append(warnings, fmt.Sprintf("no subnet of this machine has %s. Direct routing reaches only real servers that "+
			"are in a director's network, with no router in between; for others, see %s", listOf(far), natExample))
	}
	return warnings, nil
}

// parseReal parses ADDRESS or NAME=ADDRESS, and keeps the name.
func (f *farm) parseReal(text string) (netip.AddrPort, error) {
	name, address, named := strings.Cut(text, "=")
	if !named {
		return f.parseHost(text)
	}
	if name == "" || address == "" {
		return netip.AddrPort{}, errors.New("write NAME=ADDRESS without spaces, such as web1=192.168.0.101")
	}
	if problem := config.InvalidRealName(name); problem != "" {
		return netip.AddrPort{}, errors.New(problem)
	}
	a, err := f.parseHost(address)
	if err != nil {
		return a, err
	}
	for other, its := range f.names {
		if other == a.Addr() && its != name {
			return a, fmt.Errorf("%s has two names, %s and %s; write one", other, its, name)
		}
		if other != a.Addr() && its == name && other.Is4() == a.Addr().Is4() {
			return a, fmt.Errorf("%s is the name of %s and of %s; give each its own", name, other, a.Addr())
		}
	}
	f.names[a.Addr()] = name
	return a, nil
}

const natExample = "/usr/share/doc/ipvsd/examples/nat.toml"

// setDirectors takes all directors, or the only other one.
func (f *farm) setDirectors(list []string) (warnings []string, err error) {
	f.directors, f.elsewhere = nil, false
	if len(list) == 0 || len(list) == 1 && slices.Contains([]string{"n", "no", "none", "-"}, strings.ToLower(list[0])) {
		return nil, nil
	}
	for _, text := range list {
		a, err := f.parseHost(text)
		if err != nil {
			return nil, err
		}
		if a.Port() == 0 {
			a = netip.AddrPortFrom(a.Addr(), config.DefaultPort)
		}
		f.directors = appendNew(f.directors, a)
	}
	first := f.directors[0]
	switch own, near := len(f.directors)-len(f.otherDirectors()), f.machine.Subnets(first.Addr()); {
	case own > 1:
		return nil, errors.New("this machine has several of these addresses; write one for each director")
	case own == 1 && len(f.directors) == 1:
		return nil, fmt.Errorf("%s is this machine; write the address of the other director, too", first.Addr())
	case own == 1:
	case len(f.directors) == 1 && len(near) > 0:
		f.directors = slices.Insert(f.directors, 0, netip.AddrPortFrom(near[0].Addr.Addr(), first.Port()))
	case len(f.directors) == 1 || f.paths.file == f.paths.service:
		return nil, fmt.Errorf("write the addresses of all directors, with one of this machine, which has %s", f.ownAddresses())
	default:
		f.elsewhere = true
		warnings = append(warnings, "this machine has none of the directors' addresses, so the file is for other machines")
	}
	_, _, err = config.Parse("", f.text())
	if problems, ok := errors.AsType[config.Errors](err); ok {
		return nil, errors.New(problems[0].TextFor("join"))
	}
	return warnings, nil
}

func (f *farm) otherDirectors() (list []netip.Addr) {
	for _, d := range f.directors {
		if !f.isOwn(d.Addr()) {
			list = append(list, d.Addr())
		}
	}
	return list
}

func (f *farm) vips() (list []netip.Addr) {
	for _, s := range f.services {
		list = appendNew(list, s.Addr())
	}
	return list
}

// realsOf returns the real servers that have the IP version of a VIP.
func (f *farm) realsOf(addr netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(f.reals), func(a netip.Addr) bool { return a.Is6() != addr.Is6() })
}

// isOwn reports whether an address is this machine's. A VIP is not, whether it has it as a director or as a real server.
func (f *farm) isOwn(a netip.Addr) bool {
	return a.IsLoopback() || slices.ContainsFunc(f.machine.Subnets(a), func(h vip.Held) bool { return h.Addr.Addr() == a })
}

// own returns the addresses at which other machines reach this one, those on an interface with a default route first.
func (f *farm) own() []vip.Held {
	var first, rest []vip.Held
	for _, h := range f.machine.Held {
		switch {
		case h.Managed || h.Loopback || !h.Addr.Addr().IsGlobalUnicast():
		case slices.ContainsFunc(f.machine.Defaults, func(d vip.Default) bool { return d.Interface == h.Interface }):
			first = append(first, h)
		default:
			rest = append(rest, h)
		}
	}
	return append(first, rest...)
}

func (f *farm) ownAddresses() string {
	var list []string
	for _, h := range f.own() {
		list = append(list, fmt.Sprintf("%s on %s", h.Addr, h.Interface))
	}
	if len(list) == 0 {
		return "no address"
	}
	return config.JoinNames(list)
}

// vipAdvice shows the form of an answer. Which address is unused, only the operator knows.
func (f *farm) vipAdvice() string {
	const advice = "Choose an unused address of the\nreal servers' network, such as "
	for _, h := range f.own() {
		if b := h.Addr.Addr().AsSlice(); len(b) == 4 && !h.Addr.IsSingleIP() {
			return fmt.Sprintf(advice+"%d.%d.%d.X:80, or %[1]d.%d.%d.X:80,443.", b[0], b[1], b[2])
		}
	}
	return advice + "[2001:db8::105]:80, or 192.168.0.105:80,443."
}

func appendNew[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

func listOf(addrs []netip.Addr) string {
	var list []string
	for _, a := range addrs {
		list = append(list, a.String())
	}
	return config.JoinNames(list)
}
