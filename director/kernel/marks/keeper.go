package marks

import (
	"slices"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
)

// Keeper is for a director that applies its rules in each round. It compares them with the kernel's only after
// nftables has changed, because building and reading each rule takes long. Only one goroutine may use it.
type Keeper struct {
	generation func() uint32
	apply      func([]Rule) (changed bool, err error)

	rules   []Rule
	equalAt uint32 // the generation in which the kernel had these rules; 0: none
}

// NewKeeper returns a Keeper.
func NewKeeper() *Keeper { return &Keeper{generation: nft.Generation, apply: Apply} }

// Apply is like the function Apply. The caller must not modify the rules afterward.
func (k *Keeper) Apply(rules []Rule) (changed bool, err error) {
	now := k.generation() // first, so that the next call sees a change during the comparison
	if now != 0 && now == k.equalAt && slices.Equal(rules, k.rules) {
		return false, nil
	}
	k.equalAt = 0
	if changed, err = k.apply(rules); err == nil && !changed {
		k.rules, k.equalAt = rules, now
	}
	return changed, err
}
