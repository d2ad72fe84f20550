package discovery

import "fmt"

// Whoever writes a list is not trusted with the director's memory, so what a list may
// cost follows from max. docs/limits.md has the same numbers.

const maxBytes = 16 << 20 // whatever max is

// jsonBytes returns the size of the largest list in JSON.
func jsonBytes(most int) int { return min(1<<20+most*(4<<10), maxBytes) }

// yamlBytes returns the size of the largest list in YAML.
func yamlBytes(most int) int { return min(256<<10+most*(1<<10), maxBytes) }

// yamlItems returns how many keys, list elements and comments a list in YAML may have. The
// parser needs some hundred bytes for each, even if it has only two in the text.
func yamlItems(most int) int { return 4096 + most*32 }

// maxHeld, times max, is the number of held real servers at which no more are held. Else a source
// could add max new ones with each answer.
const maxHeld = 3

// maxSurplus is how many real servers beyond max are taken from SRV records, to say how many there
// are. Each record can stand for thousands of addresses.
const maxSurplus = 4096

// maxMessages limits the problems of a list that are named, and its notes.
const maxMessages = 10

// maxText is how many bytes of a target or a label are kept.
const maxText = 2 << 10

func tooLarge(limit, most int) error {
	if limit == maxBytes {
		return fmt.Errorf("more than %d MB; this can't be a list of real servers", maxBytes>>20)
	}
	return fmt.Errorf("the list has more than %d KiB, the limit for max = %d; leave out labels, or raise max", limit>>10, most)
}

func tooMany(n int) error {
	return fmt.Errorf("the list has %d real servers; if that is right, write max = %d or more", n, n)
}
