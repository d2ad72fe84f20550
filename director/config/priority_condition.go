package config

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// Track is one [[cluster.track]]: a condition that, while it fails, lowers this
// director's priority or makes the director ineligible. Kind says which of the
// fields up to FewerReals is set.
type Track struct {
	Line       int
	Kind       TrackKind
	Interface  string       `toml:"interface"`
	Gateway    netip.Addr   `toml:"gateway" type:"text"`    // with a zone if it is link-local
	Command    string       `toml:"command" type:"program"` // program and arguments, separated by NUL; the condition fails unless the program exits with 0
	Process    string       `toml:"process"`                // name of a program; fails while none of that name runs
	Check      checker.Spec `toml:"check" type:"table"`
	File       string       `toml:"file"`        // fails while the file has a number other than 0
	FewerReals int          `toml:"fewer_reals"` // fails while another director has at least this many more real servers up

	Weight   int           `toml:"weight"`   // subtracted from the priority while the condition fails; 0: the director can't become active; or NumberInFile
	Interval time.Duration `toml:"interval"` // 0 for an interface and a file, which are read whenever the director's loop runs
	Timeout  time.Duration `toml:"timeout"`  // of one attempt; 0 for conditions that need no probe
	Rise     int           `toml:"rise"`     // consecutive successes until the condition holds; at least 1
	Fall     int           `toml:"fall"`     // consecutive failures until it fails; at least 1
}

func (t *Track) begin(at *position) {
	*t = Track{Line: at.line, Weight: sharedFaultWeight, Interval: time.Second, Rise: 2, Fall: 3}
}

// NumberInFile is the Weight of a tracked file whose content is the weight.
const NumberInFile = -1

// TrackKind is the kind of a tracked condition. Its value is the key that sets
// the condition in the file.
type TrackKind string

// Kinds of tracked conditions.
const (
	TrackInterface  TrackKind = "interface"
	TrackGateway    TrackKind = "gateway"
	TrackCommand    TrackKind = "command"
	TrackFewerReals TrackKind = "fewer_reals"
	TrackProcess    TrackKind = "process"
	TrackFile       TrackKind = "file"
	TrackCheck      TrackKind = "check"
)

var trackKinds = []string{string(TrackInterface), string(TrackGateway), string(TrackCommand), string(TrackProcess), string(TrackCheck), string(TrackFile), string(TrackFewerReals)}

// String names the tracked condition, such as "gateway 192.0.2.1". The name is
// unique in a file.
func (t Track) String() string {
	switch t.Kind {
	case TrackInterface:
		return "interface " + t.Interface
	case TrackGateway:
		return "gateway " + t.Gateway.String()
	case TrackCommand:
		return "command " + strings.ReplaceAll(t.Command, "\x00", " ")
	case TrackProcess:
		return "process " + t.Process
	case TrackFile:
		return "file " + t.File
	case TrackCheck:
		path, _, _ := strings.Cut(t.Check.Request, "?") // the rest may be a secret
		return strings.TrimSpace(fmt.Sprintf("check %s %s %s", t.Check.Type, t.Check.Target, path))
	}
	return string(t.Kind)
}

// sharedFaultWeight is the weight of conditions that may fail on all directors
// at once and therefore must not make them ineligible. It is enough to move the
// addresses to a director of the same priority, which takes a difference of
// 10.
const sharedFaultWeight = 20

// maxTrackWeight takes any priority down to the lowest, so the addresses move to any director with fewer failed conditions.
const maxTrackWeight = 254

func (b *clusterReader) tracks() []Track {
	var list []Track
	first := make(map[string]int)
	ranked := false // a condition has a weight that maxTrackWeight would outweigh
	for i, t := range b.Tracks {
		at := b.table.get("track").item(i)
		if !b.track(at, &t) {
			continue
		}
		if line, was := first[t.String()]; was {
			b.keyErrorf(at, string(t.Kind), "this is already watched in %s; remove one of the two", b.at(line))
			continue
		}
		first[t.String()] = at.lineOf(string(t.Kind))
		list = append(list, t)
		watchesProgram := t.Kind == TrackProcess || t.Kind == TrackCheck || t.Kind == TrackCommand
		if t.Weight != 0 && (at.has("weight") || !watchesProgram) {
			ranked = true
		}
	}
	for i := range list {
		if !ranked && list[i].Weight != 0 {
			list[i].Weight = maxTrackWeight
		}
	}
	return list
}

// track validates and completes one [[cluster.track]]. It reports whether the condition
// is valid.
func (b *clusterReader) track(at *position, t *Track) bool {
	for _, key := range trackKinds {
		switch {
		case !at.has(key):
		case t.Kind != "":
			b.keyErrorf(at, key, "can't be combined with %s in %s; "+
				"write a [[cluster.track]] for each", t.Kind, b.at(at.lineOf(string(t.Kind))))
		default:
			t.Kind = TrackKind(key)
		}
	}
	if t.Kind == "" {
		b.errorf(t.Line, "this [[cluster.track]] watches nothing; write one of %s", words(trackKinds))
		return false
	}
	switch valid := !b.isInvalid(at, string(t.Kind)); {
	case !valid:
	case t.Kind == TrackInterface:
		b.checkInterface(at, t.Interface)
	case t.Kind == TrackGateway:
		b.isNeighbor(at, "gateway", t.Gateway)
	case t.Kind == TrackFewerReals:
		b.limit(at, "fewer_reals", t.FewerReals, 1, 65535)
	case t.Kind == TrackProcess:
		b.checkProcess(at, t.Process)
	case t.Kind == TrackFile && !strings.HasPrefix(t.File, "/"):
		b.keyErrorf(at, "file", "%q doesn't begin with /; write the whole path, such as file = \"/run/weight\"", t.File)
	}
	b.limit(at, "weight", t.Weight, 0, maxTrackWeight)
	switch {
	case t.Kind == TrackGateway && t.Weight == 0:
		b.warnf(at.lineOf("weight"), "weight: 0 means that no director can be active while the gateway itself is down; "+
			"write %d, so that it only lowers the priority", sharedFaultWeight)
	case t.Kind == TrackInterface && !at.has("weight"):
		t.Weight = 0
	case t.Kind == TrackFile && !at.has("weight"):
		t.Weight = NumberInFile
	case t.Kind == TrackProcess && !at.has("fall"):
		t.Fall = 1 // a process that has ended doesn't come back by chance
	}
	if text := SignalsProcess(t.Command, int64(t.Weight)); text != "" {
		b.warnf(at.lineOf("command"), "command: %s", text)
	}
	b.trackTimes(at, t)
	return !b.isInvalid(at, string(t.Kind))
}

// signalTool matches programs that send signals, also inside a shell command
// line.
const signalTool = "(?:^|[\\s/;&|(`\"'])(killall5?|pkill|kill)(?:$|[\\s;&|)`\"'])"

// SignalsProcess says why a tracked command can't send a signal to a process,
// and what follows from that. It returns "" if the command sends none. The
// packaged systemd unit runs the command as the user ipvsd.
func SignalsProcess(command string, weight int64) string {
	m := submatches(signalTool, strings.ReplaceAll(command, "\x00", " "))
	if m == nil {
		return ""
	}
	effect := "this tracked condition always fails, on every director, so there is no failover when the process ends"
	if weight == 0 {
		effect = "this tracked condition always fails, and with weight = 0 no director can be active"
	}
	return fmt.Sprintf("ipvsd's systemd unit runs %s as the user ipvsd, which can't signal processes of other users: %s; "+
		`to look for a process, write process = "NAME" instead of command, with the whole name that "ps -e" shows`, m[1], effect)
}

func (b *clusterReader) checkProcess(at *position, name string) {
	switch {
	case name == "" || strings.ContainsAny(name, "/\x00"):
		b.keyErrorf(at, "process", "%q is not a program's name; write the one that \"ps -e\" shows, such as process = \"haproxy\"", name)
	case b.here != nil && checker.ProcessesHidden("/proc"):
		b.warnf(at.lineOf("process"), "process: /proc hides the processes of other users, so ipvsd can't check this tracked condition; "+
			"for ipvsd.service, write ProtectProc=default in a drop-in, and mount /proc without hidepid")
	}
}

// trackTimes validates interval, timeout, rise and fall, as far as they apply to
// the condition.
func (b *clusterReader) trackTimes(at *position, t *Track) {
	unused := func(keys ...string) {
		for _, key := range keys {
			if at.has(key) {
				b.keyErrorf(at, key, "has no effect for %s; leave it out", t.Kind)
			}
		}
	}
	if t.Kind == TrackInterface || t.Kind == TrackFile {
		unused("interval", "timeout", "rise", "fall")
		t.Interval, t.Timeout, t.Rise, t.Fall = 0, 0, 1, 1
		return
	}
	b.positive(at, "interval", t.Interval)
	b.limit(at, "rise", t.Rise, 1, 65535)
	b.limit(at, "fall", t.Fall, 1, 65535)
	switch {
	case t.Kind == TrackFewerReals || t.Kind == TrackProcess:
		unused("timeout")
	case !b.given(at, "timeout"):
		t.Timeout = min(time.Second, t.Interval)
	case t.Timeout > t.Interval && !b.isInvalid(at, "interval"):
		b.warnf(at.lineOf("timeout"), "timeout: %s is longer than the interval %s; an attempt that takes so long delays the next one", t.Timeout, t.Interval)
	default:
		b.positive(at, "timeout", t.Timeout)
	}
}

// trackCheck reads the check of a [[cluster.track]]: the keys of [virtual.check] with
// any address.
func (r *diagnostics) trackCheck(into *checker.Spec, v any, at *position) string {
	keys, ok := v.(map[string]any)
	if !ok {
		return fmt.Sprintf(`%s is not a table; write check = { type = "http", address = "127.0.0.1:8080" }`, show(v))
	}
	own := &rawCheck{}
	r.decode("virtual.check", reflect.ValueOf(own).Elem(), keys, at)
	if own.Address == nil {
		return `address: write the address to check, such as address = "127.0.0.1:8080"`
	}
	addr, port, problem := parseAddress(*own.Address)
	if problem != "" {
		return "address: " + problem
	}
	own.Address = nil
	var problems []string
	for _, key := range []string{"interval", "timeout", "rise", "fall", "port", "path", "drain_status"} {
		switch {
		case !own.has(key):
		case key == "port":
			problems = append(problems, `port: the port belongs to the address: address = "127.0.0.1:8080"`)
		case key == "path", key == "drain_status":
			problems = append(problems, key+": is only for real servers; leave it out")
		default:
			problems = append(problems, key+": write it directly in the [[cluster.track]], not inside check")
		}
	}
	protocol := table.TCP
	switch t := checker.Type(valueOr(own.Type, "")); t {
	case checker.DNS, checker.Radius, checker.SIP, checker.UDP:
		protocol = table.UDP
	case checker.On, checker.Off, checker.External, notChecked:
		return fmt.Sprintf("type: %q is only for real servers; for a program, write command in the [[cluster.track]]", t)
	}
	checks := &checkReader{
		diagnostics: r,
		virtual:     &Virtual{Service: table.Service{ServiceKey: table.ServiceKey{Protocol: protocol}}},
		defaults:    &rawCheck{},
	}
	c := checks.check(own, checks.defaults)
	if port == noPort && c.spec.Uses("port") && c.spec.DefaultPort() == 0 {
		return fmt.Sprintf("address: %q has no port; write it like %q", addr, netip.AddrPortFrom(addr, 8080))
	}
	*into = checks.spec([]check{c}, 0, &rawReal{}, netip.AddrPortFrom(addr, uint16(max(port, 0))))
	return strings.Join(problems, "\n")
}
