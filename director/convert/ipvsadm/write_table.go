package ipvsadm

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// defaultPersistence is that of ipvsadm's -p without a number, in seconds.
const defaultPersistence = 360

func (im *importer) write() {
	for _, s := range im.services {
		if !s.gone {
			im.writeService(s)
		}
	}
	if len(im.byKey) > 0 {
		im.Info(convert.Position{}, `the rules have no health checks, so the output has type = "on": all real servers count as up. `+
			`Better give each [virtual.check] a type, such as "connect"`)
		im.Info(convert.Position{}, `ipvsadm-save leaves out connection limits; if "ipvsadm -Ln --thresholds" shows any, `+
			`write upper_threshold and lower_threshold`)
	}
}

func (im *importer) writeService(s *service) {
	t := im.doc.Array("virtual")
	im.places[t] = s.Position
	t.Comment(s.Above...)
	if s.mark != 0 {
		t.Set("fwmark", s.mark).Note(s.After)
		t.Set("family", map[bool]string{false: "ipv4", true: "ipv6"}[s.v6])
	} else {
		t.Set("address", s.serviceKey.addr.String()).Note(s.After)
		t.Set("protocol", s.protocol)
	}
	t.Set("scheduler", cmp.Or(s.options["scheduler"], "wlc"))
	if s.has("sched-flags") {
		t.Set("scheduler_flags", strings.Split(s.options["sched-flags"], ","))
	}
	im.persistence(t, s)
	if s.has("ops") {
		t.Set("one_packet", true)
	}
	t.Table("check").Set("type", "on")
	for _, e := range s.reals {
		if e.gone {
			continue
		}
		if t.Get("forward") == nil {
			t.Set("forward", e.forward())
		}
		im.writeReal(t, s, e)
	}
}

func (im *importer) persistence(t *emit.Table, s *service) {
	if s.has("persistent") {
		t.Set("persistence", time.Duration(im.number(s.rule, "persistent", defaultPersistence, math.MaxInt32))*time.Second)
	}
	if mask, ok := s.options["netmask"]; ok {
		if bits, ok := convert.MaskBits(mask, map[bool]int{false: 32, true: 128}[s.v6]); ok && s.has("persistent") {
			t.Set("persistence_netmask", bits)
		} else {
			im.Dropped(s.Position, "-M %s: it must be a netmask, and needs -p; it was left out", mask)
		}
	}
	if s.has("pe") {
		t.Set("persistence_engine", s.options["pe"])
	}
}

func (im *importer) writeReal(virtual *emit.Table, s *service, e *entry) {
	t, address := virtual.Array("real"), e.addr.String()
	im.places[t] = e.Position
	if ipv6 := s.v6 || s.serviceKey.addr.Addr().Is6(); e.addr.Addr().Is6() != ipv6 {
		im.mixed = e
	}
	if e.addr.Port() == s.serviceKey.addr.Port() || e.forward() != "nat" {
		address = e.addr.Addr().String()
	}
	t.Move(&e.Comments, "address", address)
	weight := im.number(e.rule, "weight", 1, math.MaxUint16)
	if t.Set("weight", weight); weight == 0 {
		im.Info(e.Position, "with weight 0 this server gets no new clients; if it was only drained, write its usual weight")
	}
	if e.forward() != virtual.Get("forward").Value() {
		t.Set("forward", e.forward())
	}
	if kind := cmp.Or(e.options["tun-type"], "ipip"); kind != "ipip" {
		tunnel := emit.Inline{{Key: "type", Value: kind}}
		if e.has("tun-port") {
			tunnel = append(tunnel, emit.Pair{Key: "port", Value: im.number(e.rule, "tun-port", 0, math.MaxUint16)})
		}
		if e.has("tun-csum") {
			tunnel = append(tunnel, emit.Pair{Key: "checksum", Value: "full"})
		} else if e.has("tun-remcsum") {
			tunnel = append(tunnel, emit.Pair{Key: "checksum", Value: "remote"})
		}
		t.Set("tunnel", tunnel)
	}
	for _, limit := range [][2]string{{"u-threshold", "upper_threshold"}, {"l-threshold", "lower_threshold"}} {
		if n := im.number(e.rule, limit[0], 0, math.MaxInt32); n > 0 {
			t.Set(limit[1], n)
		}
	}
}

// number returns the value of an option, or the default if it has none.
func (im *importer) number(r rule, option string, def, most int64) int64 {
	text := r.options[option]
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case text == "":
		return def
	case err != nil || n < 0:
		im.Dropped(r.Position, "--%s: %q is not a number; the output has %d", option, text, def)
		return def
	case n > most:
		im.Dropped(r.Position, "--%s: %d is more than ipvsd supports; the output has %d", option, n, most)
	}
	return min(n, most)
}

// timeouts writes the rule --set. 0 leaves a timeout as it is.
func (im *importer) timeouts(r rule) error {
	keys := []string{"tcp_timeout", "tcpfin_timeout", "udp_timeout"}
	if len(r.rest) != len(keys) || strings.Trim(strings.Join(r.rest, ""), "0123456789") != "" {
		return errors.New("--set needs three numbers of seconds")
	}
	t := im.doc.Table("ipvs")
	im.places[t] = r.Position
	for i, key := range keys {
		if n, _ := strconv.ParseUint(r.rest[i], 10, 31); n > 0 {
			t.Set(key, time.Duration(n)*time.Second)
		}
	}
	return nil
}
