package ipvs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/sockopt"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// reader reads the table through its own netlink socket.
type reader struct {
	netlinkSocket
	options sockopt.IPVS

	keys   []table.ServiceKey // services of the current read, in the kernel's order
	pieces []realCounters     // real servers of the current service
	reals  int                // number of real servers in the last read with counters, to allocate the next one

	last  table.State // the result of the latest read of the whole table
	added sync.Map    // keys of the services that Do has added since then
}

// realCounters is a real server with its counters.
type realCounters struct {
	real     table.Real
	counters table.Counters
}

var (
	errInterrupted = errors.New("the IPVS table kept changing while it was read")
	errGone        = errors.New("gone")
)

func newHave(services, reals int) table.Have {
	return table.Have{
		State:    make(table.State, services),
		Services: make(map[table.ServiceKey]table.Counters, services),
		Reals:    make(map[table.Pair]table.Counters, reals),
	}
}

// whole reads the whole table into have, with the counters for which have has maps.
func (r *reader) whole(ctx context.Context, have table.Have) (table.Have, error) {
	if err := r.allServices(ctx, have); err != nil {
		return table.Have{}, err
	}
	for _, k := range r.keys {
		if err := cmp.Or(ctx.Err(), r.realsOf(ctx, have, k)); err != nil {
			return table.Have{}, err
		}
	}
	r.last = have.State
	if have.Reals != nil {
		r.reals = len(have.Reals)
	}
	return have, nil
}

// dump sends the request that build appends to r.out, and passes each message of the
// response to answer. If the table changes during the response, it begins again.
func (r *reader) dump(ctx context.Context, build func(), answer func([]byte) error) error {
	for range 10 {
		build()
		if err := r.ask(ctx, answer); !errors.Is(err, errInterrupted) {
			return err
		}
	}
	return errInterrupted
}

// services dumps all services into have, without their real servers.
func (r *reader) services(ctx context.Context, have table.Have) error {
	return r.dump(ctx, func() {
		r.keys = r.keys[:0]
		clear(have.State)
		clear(have.Services)
		r.end(r.begin(r.family, cmdGetService, unix.NLM_F_DUMP))
	}, func(body []byte) error { return r.service(have, body) })
}

// allServices is like services, but also asks for each service that should exist and is not
// in the dump. The kernel continues a dump by position, which counts the services of all
// network namespaces, and never marks it as interrupted (ip_vs_genl_dump_services). So a
// dump skips services when another program deletes its own.
func (r *reader) allServices(ctx context.Context, have table.Have) error {
	known := r.last
	if known == nil { // a second dump is unlikely to skip the same ones
		if err := r.services(ctx, have); err != nil {
			return err
		}
		known = maps.Clone(have.State)
	}
	if err := r.services(ctx, have); err != nil {
		return err
	}
	return r.addSkipped(ctx, have, known)
}

// addSkipped adds the services to have that exist and are known or were added.
func (r *reader) addSkipped(ctx context.Context, have table.Have, known table.State) (err error) {
	confirm := func(k table.ServiceKey) {
		if _, ok := have.State[k]; !ok && err == nil {
			if err = r.oneService(ctx, k, func(body []byte) error { return r.service(have, body) }); errors.Is(err, errGone) {
				err = nil
			}
		}
	}
	for k := range known {
		confirm(k)
	}
	for k := range r.added.Range {
		if confirm(k.(table.ServiceKey)); err == nil {
			r.added.Delete(k)
		}
	}
	return err
}

func (r *reader) named(ctx context.Context, only []table.ServiceKey) (table.Have, error) {
	have := newHave(len(only), 0)
	r.keys = r.keys[:0]
	for _, k := range only {
		if _, ok := have.State[k]; ok {
			continue
		}
		err := r.oneService(ctx, k, func(body []byte) error { return r.service(have, body) })
		if err != nil && !errors.Is(err, errGone) {
			return table.Have{}, fmt.Errorf("service %s: %w", k, err)
		}
	}
	for _, k := range r.keys {
		if err := r.realsOf(ctx, have, k); err != nil {
			return table.Have{}, err
		}
	}
	return have, nil
}

// oneService passes the kernel's response for one service to answer, or returns
// errGone.
func (r *reader) oneService(ctx context.Context, k table.ServiceKey, answer func([]byte) error) error {
	if err := k.Validate(); err != nil {
		return errGone // the kernel can't have such a service
	}
	at := r.begin(r.family, cmdGetService, 0)
	r.serviceKey(k)
	r.end(at)
	err := r.ask(ctx, answer)
	if errors.Is(err, unix.ESRCH) {
		return errGone
	}
	return err
}

func (r *reader) service(have table.Have, body []byte) error {
	b, err := nested(body, attrService)
	if err != nil {
		return err
	}
	s, counters, err := decodeService(b)
	if err != nil {
		return err
	}
	r.keys = append(r.keys, s.ServiceKey)
	have.State[s.ServiceKey] = table.Entry{Service: s}
	if have.Services != nil {
		have.Services[s.ServiceKey] = counters
	}
	return nil
}

// realsOf adds the real servers of service k to have. If there are none, the
// service may have been deleted since it was listed, because the kernel's
// response is the same. In that case realsOf removes the service from have.
func (r *reader) realsOf(ctx context.Context, have table.Have, k table.ServiceKey) error {
	var err error
	if allCounters := have.Services != nil; allCounters || !r.listCheaply(k) {
		err = r.dump(ctx, func() {
			r.pieces = r.pieces[:0]
			at := r.begin(r.family, cmdGetReal, unix.NLM_F_DUMP)
			r.serviceKey(k)
			r.end(at)
		}, r.addReal)
	}
	if err == nil && len(r.pieces) == 0 {
		err = r.oneService(ctx, k, func([]byte) error { return nil })
		if errors.Is(err, errGone) {
			delete(have.State, k)
			delete(have.Services, k)
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("real servers of %s: %w", k, err)
	}
	e, last := have.State[k], r.last[k]
	for i := range r.pieces {
		r.pieces[i].real = r.pieces[i].real.FromKernel(e.Service)
	}
	e.Reals = realsByAddress(r.pieces, last.Reals)
	if e.Service.Hashes() {
		e.Hashed = hashed(r.pieces, last.Hashed)
		e.SlowReadd = slowReadd()
	}
	have.State[k] = e
	if have.Reals != nil {
		for _, p := range r.pieces {
			have.Reals[table.Pair{Service: k, Real: p.real.Addr}] = p.counters
		}
	}
	return nil
}

// listCheaply fills r.pieces, with no counters but the connection counts. It returns false if only netlink can show the real servers.
func (r *reader) listCheaply(k table.ServiceKey) bool {
	count, err := r.options.Count(k)
	if err != nil {
		return false
	}
	list, err := r.options.Reals(k, count)
	r.pieces = r.pieces[:0]
	for i := range list {
		if list[i].Forward == table.Tun {
			return false
		}
		r.pieces = append(r.pieces, realCounters{list[i].Real, table.Counters{Active: list[i].Active, Inactive: list[i].Inactive}})
	}
	return err == nil && len(list) == count
}

// realsByAddress returns the real servers of the kernel's list. If last has the same ones, it returns last.
func realsByAddress(list []realCounters, last map[netip.AddrPort]table.Real) map[netip.AddrPort]table.Real {
	changed := func(p realCounters) bool { return last[p.real.Addr] != p.real }
	if last != nil && len(list) == len(last) && !slices.ContainsFunc(list, changed) {
		return last
	}
	reals := make(map[netip.AddrPort]table.Real, len(list))
	for _, p := range list {
		reals[p.real.Addr] = p.real
	}
	return reals
}

// hashed returns the real servers of the kernel's list in the order in which they
// were added. The list begins with the one that was added last. If last has the
// same ones, hashed returns last.
func hashed(list []realCounters, last []table.Hashed) []table.Hashed {
	out := make([]table.Hashed, len(list))
	for i := range out {
		r := list[len(list)-1-i].real
		out[i] = table.Hashed{Addr: r.Addr, Weight: r.Weight}
	}
	if slices.Equal(out, last) {
		return last
	}
	return out
}

func (r *reader) addReal(body []byte) error {
	b, err := nested(body, attrReal)
	if err != nil {
		return err
	}
	var c realCounters
	if err := decodeReal(b, &c); err != nil {
		return err
	}
	r.pieces = append(r.pieces, c)
	return nil
}

// ask sends the request in l.out and passes each message of the response to answer,
// without its headers. It returns the kernel's error, or errInterrupted if the kernel
// reports that the table changed during the response.
func (l *netlinkSocket) ask(ctx context.Context, answer func(body []byte) error) error {
	seq := l.seq
	if err := l.send(); err != nil {
		return errors.Join(err, l.close())
	}
	var refused error
	interrupted := false
	err := l.receive(ctx, func(m message) (last bool, err error) {
		if m.seq != seq {
			return false, nil
		}
		interrupted = interrupted || m.flags&unix.NLM_F_DUMP_INTR != 0
		if m.kind == unix.NLMSG_DONE || m.kind == unix.NLMSG_ERROR {
			refused = errno(m.body)
			return true, nil
		}
		if len(m.body) < unix.GENL_HDRLEN {
			return true, errMalformed
		}
		return m.flags&unix.NLM_F_MULTI == 0, answer(m.body[unix.GENL_HDRLEN:])
	})
	if err == nil && refused == nil && interrupted {
		return errInterrupted
	}
	return cmp.Or(err, refused)
}

// serviceKey appends the attribute that identifies a service.
func (l *netlinkSocket) serviceKey(k table.ServiceKey) {
	at := l.nest(attrService)
	l.attr16(svcFamily, addressFamily(k.Family))
	if k.Protocol == 0 {
		l.attr32(svcFWMark, k.FWMark)
	} else {
		l.attr16(svcProtocol, uint16(k.Protocol))
		l.attr(svcAddr, k.Addr.Addr().AsSlice()...)
		l.attr16(svcPort, host.NetworkOrder(k.Addr.Port()))
	}
	l.unnest(at)
}

func addressFamily(f table.Family) uint16 {
	if f == table.IPv6 {
		return unix.AF_INET6
	}
	return unix.AF_INET
}
