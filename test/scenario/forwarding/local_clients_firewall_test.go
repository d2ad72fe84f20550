package forwarding

import "testing"

// TestLocalClientsBehindFirewall: a stateful firewall has the rules of `ipvsd firewall`. Programs on the director get their
// answers, at the latest with the doctor's rules.
func TestLocalClientsBehindFirewall(t *testing.T) {
	services := []walledService{walledDR, walledTunnel, walledUDP}
	w := newWalled(t, bothVIPs, services...)
	w.DirectorKeys = localClientsKey
	w.StartReady(w.virtuals(services...))
	w.awaitAnswers("without a firewall", w.Client, w.Host)

	w.nft(statefulRules(""))
	w.nft(w.rules("nftables", w.virtuals(services...)))
	w.awaitAnswers("with a firewall", w.Client)
	dropped := w.unanswered(w.Host)
	found, cures := w.findings(w.Config(), w.Socket())
	t.Logf("no answer from %v; the doctor finds %q:\n%s", dropped, found, cures)
	w.sh(cures)
	w.awaitAnswers("with the doctor's rules", w.Client, w.Host)
	w.doctorFinds("with the doctor's rules")
}
