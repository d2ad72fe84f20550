package nft

import (
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// HeldSuffix ends the name of each table of a Holder. nft prints its blank, but ignores it in a file. So a file from
// "nft list ruleset" names another table, which ends with nft. With the same name, the kernel would refuse the whole file.
const HeldSuffix = "_held "

// Holder keeps tables that "flush ruleset" skips, and that no other program can change. They end with the process.
// The zero value has none. It needs Linux 5.12.
type Holder struct{ socket *nl.NetlinkSocket }

// Hold replaces the tables with these names, to which it adds HeldSuffix. After an error, it has no tables.
func (h *Holder) Hold(tables ...Table) (err error) {
	const flagOwner = 2 // NFT_TABLE_F_OWNER
	var batch []*nl.NetlinkRequest
	for _, t := range tables {
		t.Name += HeldSuffix
		batch = append(batch, t.replacement(Number(unix.NFTA_TABLE_FLAGS, flagOwner))...)
	}
	if h.socket == nil {
		if h.socket, err = nl.Subscribe(unix.NETLINK_NETFILTER); err != nil {
			return err
		}
	}
	if err = sendBy(h.socket, batch, true); err != nil {
		h.Release() // the socket may have more errors
	}
	return err
}

// Release removes all tables.
func (h *Holder) Release() {
	if h.socket != nil {
		h.socket.Close()
		h.socket = nil
	}
}
