package vip

import (
	"net/netip"
	"slices"
	"time"
)

// Observe leaves all addresses to another program, until Set is called. The Keeper then changes and sends nothing, not even
// in Release, and the addresses that it has added stay. Snapshot says for each of wants whether this machine has it.
func (k *Keeper) Observe(wants []Want) {
	k.mu.Lock()
	k.pending = requests{wants: slices.Clone(wants), observe: true}
	k.mu.Unlock()
	k.wake.Set()
}

// observe updates the status of each address from the kernel's state.
func (k *Keeper) observe(m requests, now time.Time) {
	l := &k.loop
	l.admit(m, now)
	k.claims.view(nil) // ends the claims to the addresses that stay
	l.stable, l.left, l.readErr = nil, nil, ""
	kernel, err := k.sys.Read()
	if l.retry(now, err != nil); err != nil {
		l.readErr = err.Error()
	}
	on := make(map[netip.Addr]string, len(kernel.Held))
	for _, h := range kernel.Held {
		if a := h.Addr.Addr(); on[a] == "" || !h.Loopback {
			on[a] = h.Interface
		}
	}
	for a, t := range l.tracks {
		state := Away
		if on[a] != "" {
			state = Here
		}
		if state != t.status.State {
			*t = track{want: t.want, status: Status{Want: t.want, State: state, Since: now}}
			k.log.Info("VIP changed state", "address", t.want.Addr, "interface", on[a], "state", state)
		}
		t.status.Interface = on[a]
	}
}
