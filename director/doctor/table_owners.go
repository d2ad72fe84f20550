package doctor

import (
	"slices"
	"strconv"
	"strings"
)

// kubeLink is the interface on which kube-proxy in ipvs mode keeps the cluster's addresses.
const kubeLink = "kube-ipvs0"

// tablePrograms are the process names of the programs that can manage an IPVS table.
var tablePrograms = []string{"keepalived", "ldirectord", "seesaw_ncc", "surealived", "kube-proxy", "kube-router"}

// ownersPage stands in place of a command, because a program that stops removes its virtual services and VIPs.
const ownersPage = `see "Another load balancer on the director" in docs/doctor.md`

const excludeAdvice = "give kube-proxy all VIPs in --ipvs-exclude-cidrs; " + ownersPage

// directs reports whether ipvsd changes the kernel of this machine now.
func (f *Facts) directs() bool { return f.dropIn || (f.PID != 0 && !f.shadow) }

// leftToOthers reports whether only other programs are at work, as before a migration or on a standby of Pacemaker.
// What a director does at its start is then not missing.
func (f *Facts) leftToOthers() bool { return !f.directs() && len(f.Processes) > 0 }

// tableWriters returns a finding without a fix for each other program that writes the table.
func (f *Facts) tableWriters() (out []Finding) {
	if f.onlyAddresses() {
		return nil
	}
	pids := map[string][]string{}
	for _, p := range f.Processes {
		if f.writesTable(p) {
			pids[p.Name] = append(pids[p.Name], strconv.Itoa(p.PID))
		}
	}
	for name, list := range pids {
		out = append(out, Finding{Object: name, Reason: "runs here (pid " + strings.Join(list, ", ") + ") and manages the kernel's IPVS table"})
	}
	return out
}

func (f *Facts) writesTable(p Process) bool {
	switch p.Name {
	case "kube-proxy":
		return f.kubeProxyUsesIPVS() && f.kubeProxy.Unread == "" && !f.kubeProxy.spares(f.config())
	case "kube-router":
		return !slices.Contains(p.Args, "--run-service-proxy=false")
	case "keepalived":
		return slices.Contains(f.keepalived.Balancing, p.PID)
	}
	return slices.Contains(tablePrograms, p.Name)
}

func (f *Facts) kubeProxyUsesIPVS() bool {
	_, found := f.Net.Link(kubeLink)
	return found
}

func tableConflicts(f *Facts) (out []Finding) {
	if !f.directs() {
		return nil
	}
	for _, x := range f.tableWriters() {
		x.Reason += "; so does the director, and each can undo the changes of the other"
		x.Fix = "leave the table to one of them; " + ownersPage
		if x.Object == "kube-proxy" {
			x.Fix = excludeAdvice
		}
		out = append(out, x)
	}
	return append(out, keepalivedMarks(f)...)
}

// possibleConflicts notes the conflicts that the doctor can't rule out, and those that the start of a director would cause.
func possibleConflicts(f *Facts) (out []Finding) {
	if f.keepalived.Unread != "" && !f.onlyAddresses() {
		out = append(out, Finding{
			Object: "keepalived",
			Reason: "runs here, and the doctor can't see whether it manages the kernel's IPVS table: " + f.keepalived.Unread,
			Fix:    "if its configuration has a virtual_server, " + ownersPage,
		})
	}
	if f.kubeProxyUsesIPVS() && f.kubeProxy.Unread != "" && !f.onlyAddresses() {
		out = append(out, Finding{
			Object: kubeLink,
			Reason: "this interface belongs to kube-proxy, and the doctor can't see whether it deletes the director's " +
				"virtual services: " + f.kubeProxy.Unread,
			Fix: excludeAdvice,
		})
	}
	if f.directs() {
		return out
	}
	for _, x := range f.tableWriters() {
		x.Reason += "; that is no fault while ipvsd is stopped or runs as a shadow"
		x.Fix = "before you start a director here, " + ownersPage
		out = append(out, x)
	}
	for _, x := range f.addressMovers() {
		x.Fix = `nothing, if ipvsd will replace that program; if it stays, see "Another program owns the addresses" in docs/addresses.md`
		out = append(out, x)
	}
	return append(out, otherHolders(f)...)
}
