package scenario

import (
	"errors"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/ipvs"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/lab"
)

// What the tests ask again and again while they wait, they ask from their own
// process: starting a program costs the lab as much as a hundred requests do.

// statusOf asks the director behind a control socket for its status; it is
// empty while no director runs there.
func statusOf(t *testing.T, socket string) status.Status {
	t.Helper()
	client := api.NewClient(socket)
	defer client.Close()
	s, err := client.Status(t.Context())
	if err != nil && !errors.Is(err, api.ErrNoDaemon) {
		t.Logf("status: %v", err)
	}
	return s
}

// readTable is the IPVS table of a host, in the form of ipvsadm -Sn.
func readTable(t *testing.T, h *lab.Host) string {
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

// hasLines is whether a table has each of the lines; "!line" is one that it
// must not have.
func hasLines(text string, lines ...string) bool {
	text = "\n" + text + "\n"
	for _, l := range lines {
		line, not := strings.CutPrefix(l, "!")
		if strings.Contains(text, "\n"+line+"\n") == not {
			return false
		}
	}
	return true
}

// printTable is what ipvsadm -Sn prints, without the blanks at the ends of lines.
func printTable(h *lab.Host) string {
	var lines []string
	for line := range strings.Lines(h.Run("ipvsadm", "-Sn")) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.Join(lines, "\n")
}

// real finds a real server in a status by virtual service and address.
func real(s status.Status, virtual, addr string) status.Real {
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
