package adopt

import (
	"fmt"
	"io"
	"slices"

	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

// keepalivedTables returns the tables in which keepalived marks ports of the file, and warns about their other ports.
func (m machine) keepalivedTables(out io.Writer) []marks.KeepalivedTable {
	tables, err := marks.OfKeepalived(m.cfg)
	if err != nil {
		fmt.Fprintf(out, "warning: cannot look for keepalived's firewall marks: %v\n", err)
	}
	for _, t := range tables {
		for _, e := range t.Entries {
			if !slices.ContainsFunc(m.cfg.Virtuals, e.Marks) {
				fmt.Fprintf(out, "warning: keepalived's group has %s, but the file doesn't, so it ends with the switch\n",
					e.Ports)
			}
		}
	}
	return tables
}

// adoptFirewallMarks allows the director to remove keepalived's tables. keepalived must have ended.
func (m machine) adoptFirewallMarks(out io.Writer, dryRun bool) error {
	for _, t := range m.keepalivedTables(out) {
		verb := "marked"
		if dryRun {
			verb = "would mark"
		} else if err := t.Adopt(); err != nil {
			return err
		}
		fmt.Fprintf(out, "%s keepalived's nftables table %s, which the director removes after its next start\n",
			verb, t)
	}
	return nil
}
