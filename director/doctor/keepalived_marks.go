package doctor

import (
	"fmt"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// keepalivedMarks reports the tables in which keepalived marks the clients of the director's virtual services.
func keepalivedMarks(f *Facts) (out []Finding) {
	for _, t := range f.marks.ofKeepalived {
		var names []string
		for _, v := range f.Config.Virtuals {
			if t.Marks(v) {
				names = append(names, v.Name)
			}
		}
		x := Finding{
			Object: "nftables table " + t.String(),
			Reason: "keepalived's table gives firewall marks to the clients of " + joinNames(names) +
				", so they can bypass the director's health checks and drains",
			Fix: "leave the IPVS table to one program; " + ownersPage,
		}
		if !f.keepalivedMayBalance() {
			x.Reason += "; keepalived no longer balances here"
			x.Fix = f.removeMarks(t)
		}
		out = append(out, x)
	}
	return out
}

func (f *Facts) keepalivedMayBalance() bool {
	processesAreHidden := slices.Contains(f.Blind, "owner")
	return len(f.keepalived.Balancing) > 0 || f.keepalived.Unread != "" || processesAreHidden
}

// removeMarks returns the commands that remove a table, and those of its virtual services that the file lacks.
func (f *Facts) removeMarks(t marks.KeepalivedTable) string {
	commands := fmt.Sprintf("nft delete table %s %s", t.FamilyName(), escape.ShellWord(t.Name))
	for _, key := range t.Services() {
		isOurs := func(v config.Virtual) bool { return v.Service.ServiceKey == key }
		if !slices.ContainsFunc(f.Config.Virtuals, isOurs) {
			remove := table.Step{Op: table.DeleteService, Service: table.Service{ServiceKey: key}}
			commands += fmt.Sprintf("\n# when its connections have ended: ipvsadm %s", remove)
		}
	}
	return commands
}
