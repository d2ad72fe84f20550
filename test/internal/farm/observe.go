package farm

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/lab"
)

// What the tests ask again and again while they wait, they ask from their own
// process: starting a program costs the lab as much as a hundred requests do.

// StatusAt asks the director behind a control socket for its status; it is
// empty while no director runs there.
func StatusAt(t *testing.T, socket string) status.Status {
	t.Helper()
	client := api.NewClient(socket)
	s, err := client.Status(t.Context())
	if err != nil && !errors.Is(err, api.ErrNoDaemon) {
		t.Logf("status: %v", err)
	}
	return s
}

// ReadTable is the IPVS table of a host, in the form of ipvsadm -Sn.
func ReadTable(t *testing.T, h *lab.Host) string {
	t.Helper()
	var state table.State
	err := h.Do(func() error {
		kernel, err := ipvs.Open(t.Context())
		if err != nil {
			return err
		}
		defer kernel.Close()
		state, err = kernel.ReadState(t.Context())
		return err
	})
	if err != nil {
		t.Fatalf("%s: %v", h.Name, err)
	}
	var text strings.Builder
	for _, step := range table.Plan(table.State{}, state, func(table.ServiceKey) bool { return true }) {
		text.WriteString(step.String() + "\n")
	}
	return text.String()
}

// HasLines is whether a table has each of the lines; "!line" is one that it
// must not have.
func HasLines(text string, lines ...string) bool {
	text = "\n" + text + "\n"
	for _, l := range lines {
		line, not := strings.CutPrefix(l, "!")
		if strings.Contains(text, "\n"+line+"\n") == not {
			return false
		}
	}
	return true
}

// PrintTable is what ipvsadm -Sn prints, without the blanks at the ends of lines.
func PrintTable(h *lab.Host) string {
	var lines []string
	for line := range strings.Lines(h.Run("ipvsadm", "-Sn")) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.Join(lines, "\n")
}

// FindReal finds a real server in a status by virtual service and address.
func FindReal(s status.Status, virtual, addr string) status.Real {
	for _, v := range s.Virtuals {
		if v.Name != virtual {
			continue
		}
		for _, r := range v.Reals {
			if r.Address == addr {
				return r
			}
		}
	}
	return status.Real{}
}

// HasAddress reports whether a host has an address on an interface. If addr has a prefix length, that must match, too.
func HasAddress(h *lab.Host, ifname, addr string) bool {
	return slices.ContainsFunc(h.Addrs(ifname), func(p netip.Prefix) bool {
		return p.Addr().String() == addr || p.String() == addr
	})
}
