// Package ipvsadm imports the rules that ipvsadm-save writes, with or without -n, and other files that ipvsadm-restore
// reads. The output has the table that the rules leave in an empty kernel.
//   - read_rule.go: the options of one line; ipvsadm.go: what the commands do, names of hosts and ports
//   - write_table.go: the virtual services and real servers, and what ipvsd's file can't say
package ipvsadm

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// serviceKey identifies a virtual service.
type serviceKey struct {
	protocol string // "" for a firewall mark
	addr     netip.AddrPort
	mark     uint32
	v6       bool
}

// entry is a virtual service or a real server.
type entry struct {
	rule
	gone bool
	addr netip.AddrPort // of a real server
}

type service struct {
	entry
	serviceKey
	reals  []*entry
	byAddr map[netip.AddrPort]*entry
}

type importer struct {
	convert.Notes
	opts     convert.Options
	doc      emit.Document
	places   map[*emit.Table]convert.Position
	services []*service
	byKey    map[serviceKey]*service
	hosts    map[string]netip.Addr // by name and family
	mixed    *entry                // a real server with another address family than its virtual service
}

// Convert imports files of rules. Several files are read as one.
func Convert(files []convert.File, opts convert.Options) convert.Result {
	im := &importer{opts: opts, places: map[*emit.Table]convert.Position{}, byKey: map[serviceKey]*service{}, hosts: map[string]netip.Addr{}}
	var above []string
	for _, f := range files {
		for i, line := range strings.Split(f.Text(), "\n") {
			code, comment, _ := strings.Cut(line, "#")
			comment = strings.TrimSpace(comment)
			if strings.TrimSpace(code) == "" {
				if comment != "" {
					above = append(above, comment)
				}
				continue
			}
			r, err := readRule(code)
			r.Position, r.Above, r.After, above = convert.Position{File: f.Name, Line: i + 1}, above, comment, nil
			if err == nil {
				err = im.run(r)
			}
			if err != nil {
				im.Dropped(r.Position, "%v; this line isn't imported", err)
			}
		}
	}
	im.doc.End(above...)
	im.write()
	convert.DisableInvalid(&im.doc, func(t *emit.Table, what string) { im.Dropped(im.places[t], "%s", what) })
	if im.mixed != nil && opts.Clustered {
		convert.TurnSyncOff(im.doc.Table("cluster"), &im.Notes, im.mixed.Position)
	}
	return convert.Result{Doc: &im.doc, Notes: convert.Sort(im.Notes, files)}
}

// run carries out a rule as the kernel would.
func (im *importer) run(r rule) error {
	switch r.command {
	case "clear":
		for _, s := range im.byKey {
			s.gone = true
		}
		clear(im.byKey)
		return nil
	case "set":
		return im.timeouts(r)
	case "start-daemon", "stop-daemon":
		return errors.New("with a [cluster], ipvsd runs connection sync itself; without one, " +
			"start the sync daemons in /etc/default/ipvsadm")
	}
	key, err := im.serviceKey(r)
	if err != nil {
		return err
	}
	s := im.byKey[key]
	switch {
	case r.command == "add-service" && s != nil:
		return fmt.Errorf("line %d has added this virtual service already", s.Line)
	case r.command == "add-service":
		s = &service{entry: entry{rule: r}, serviceKey: key, byAddr: map[netip.AddrPort]*entry{}}
		im.services, im.byKey[key] = append(im.services, s), s
	case s == nil:
		return errors.New("no line above adds its virtual service")
	case r.command == "edit-service":
		s.rule = r
	case r.command == "delete-service":
		s.gone = true
		delete(im.byKey, key)
	default:
		return im.runServer(s, r)
	}
	return nil
}

func (im *importer) runServer(s *service, r rule) error {
	if !r.has("real-server") {
		return errors.New("the real server is missing; write -r ADDRESS")
	}
	addr, err := im.endpoint(r, r.options["real-server"], s.protocol, s.v6)
	if err != nil {
		return err
	}
	// Only NAT changes the port. A firewall mark keeps the one that is written, which has no effect.
	if addr.Port() == 0 || r.forward() != "nat" && r.command != "delete-server" && s.mark == 0 {
		addr = netip.AddrPortFrom(addr.Addr(), s.serviceKey.addr.Port())
	}
	e := s.byAddr[addr]
	switch {
	case r.command == "add-server" && e != nil:
		return fmt.Errorf("line %d has added this real server already", e.Line)
	case r.command == "add-server":
		e = &entry{rule: r, addr: addr}
		s.reals, s.byAddr[addr] = append(s.reals, e), e
	case e == nil:
		return errors.New("no line above adds this real server")
	case r.command == "edit-server":
		e.rule = r
	default:
		e.gone = true
		delete(s.byAddr, addr)
	}
	return nil
}

func (im *importer) serviceKey(r rule) (k serviceKey, err error) {
	for _, protocol := range []string{"tcp", "udp", "sctp"} {
		if text, ok := r.options[protocol+"-service"]; ok {
			k.addr, err = im.endpoint(r, text, protocol, false)
			k.protocol, k.v6 = protocol, k.addr.Addr().Is6()
			return k, err
		}
	}
	if !r.has("fwmark-service") {
		return k, errors.New("the virtual service is missing; write -t ADDRESS:PORT, -u ADDRESS:PORT or -f MARK")
	}
	mark, err := strconv.ParseUint(r.options["fwmark-service"], 10, 32)
	if err != nil || mark == 0 {
		return k, fmt.Errorf("%q is not a firewall mark", r.options["fwmark-service"])
	}
	return serviceKey{mark: uint32(mark), v6: r.has("ipv6")}, nil
}

// endpoint reads HOST or HOST:PORT. For a name with addresses of both families, v6 decides.
func (im *importer) endpoint(r rule, text, protocol string, v6 bool) (netip.AddrPort, error) {
	name, portText := text, "0"
	if i := strings.LastIndexByte(text, ':'); i >= 0 && (strings.Count(text, ":") == 1 || strings.HasSuffix(text[:i], "]")) {
		name, portText = text[:i], text[i+1:]
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		known, ok := im.opts.LookupPort(portText, strings.TrimPrefix(protocol, "sctp"))
		if !ok {
			return netip.AddrPort{}, fmt.Errorf("%q is not a port", portText)
		}
		port = uint64(known)
	}
	name, v6 = strings.Trim(name, "[]"), v6 || strings.HasPrefix(name, "[")
	addr, err := netip.ParseAddr(name)
	if err != nil {
		if addr = im.lookup(name, v6); !addr.IsValid() {
			return netip.AddrPort{}, fmt.Errorf("%q can't be resolved; \"ipvsadm-save -n\" writes addresses instead of names", name)
		}
		im.Info(r.Position, "the output has the first address that this name resolves to now; "+
			"\"ipvsadm-save -n\" prints the addresses in the IPVS table")
	}
	return netip.AddrPortFrom(addr, uint16(port)), nil
}

// lookup resolves a name once. It tries the other family, too.
func (im *importer) lookup(name string, v6 bool) netip.Addr {
	key := fmt.Sprint(name, " ", v6)
	addr, known := im.hosts[key]
	if !known {
		if addr, _ = im.opts.LookupHost(name, v6); !addr.IsValid() {
			addr, _ = im.opts.LookupHost(name, !v6)
		}
		im.hosts[key] = addr
	}
	return addr
}

// forward returns the forwarding method of a real server.
func (r rule) forward() string {
	return cmp.Or(r.options["method"], "dr")
}
