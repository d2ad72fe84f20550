package nft

import (
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// TableID names a table of any program.
type TableID struct {
	Family uint8 // such as NFPROTO_IPV4
	Name   string
}

var familyNames = map[uint8]string{
	unix.NFPROTO_INET: "inet", unix.NFPROTO_IPV4: "ip", unix.NFPROTO_IPV6: "ip6",
	unix.NFPROTO_ARP: "arp", unix.NFPROTO_BRIDGE: "bridge", unix.NFPROTO_NETDEV: "netdev",
}

// FamilyName returns nft's word for the table's family.
func (t TableID) FamilyName() string { return familyNames[t.Family] }

// String returns a text such as "ip filter".
func (t TableID) String() string { return t.FamilyName() + " " + t.Name }

// AddChain adds an empty chain that no packet passes, unless the table has it.
func (t TableID) AddChain(name string) error {
	m := message(t.Family, unix.NFT_MSG_NEWCHAIN, unix.NLM_F_CREATE,
		Text(unix.NFTA_CHAIN_TABLE, t.Name), Text(unix.NFTA_CHAIN_NAME, name))
	if err := send([]*nl.NetlinkRequest{m}, true); err != nil {
		return fmt.Errorf("add a chain to the nftables table %s: %w", t, err)
	}
	return nil
}

// Delete removes the table, if it exists.
func (t TableID) Delete() error {
	name := Text(unix.NFTA_TABLE_NAME, t.Name)
	create := message(t.Family, unix.NFT_MSG_NEWTABLE, unix.NLM_F_CREATE, name) // removing a missing table would fail
	if err := send([]*nl.NetlinkRequest{create, message(t.Family, unix.NFT_MSG_DELTABLE, 0, name)}, true); err != nil {
		return fmt.Errorf("delete the nftables table %s: %w", t, err)
	}
	return nil
}

// Chains returns the names of the chains in each table.
func Chains() (map[TableID][]string, error) {
	chains, err := dumpAll(unix.NFT_MSG_GETCHAIN)
	names := map[TableID][]string{}
	for _, c := range chains {
		t := TableID{c.Family, c.Text(unix.NFTA_CHAIN_TABLE)}
		names[t] = append(names[t], c.Text(unix.NFTA_CHAIN_NAME))
	}
	return names, err
}

// dumpAll returns the objects of one kind in all tables. A kernel without nftables has none.
func dumpAll(kind int) ([]Message, error) {
	if !MayExist() {
		return nil, nil
	}
	answers, err := Get(unix.NFPROTO_UNSPEC, kind, unix.NLM_F_DUMP)
	if err != nil && !Missing(err) {
		return nil, fmt.Errorf("read nftables: %w", err)
	}
	return answers, nil
}

// Generation returns a number that changes with each change of the rule set; 0 if it is unknown.
func Generation() uint32 {
	if !MayExist() {
		return 0
	}
	answers, err := Get(unix.NFPROTO_UNSPEC, unix.NFT_MSG_GETGEN, 0)
	if err != nil || len(answers) == 0 {
		return 0
	}
	return answers[0].Number(unix.NFTA_GEN_ID)
}
