//go:build futureversion

package gossip

import "slices"

// version simulates a later ipvsd, for compatibility tests in test/scenario/cluster.
const version = 9

const laterFields = "fields of a later version"

func extendEnvelope(head []byte) []byte {
	head[1] |= extended
	return append(append(head, byte(len(laterFields))), laterFields...)
}

func extendMeta(fields []byte) []byte { return append(fields, laterFields...) }

// variants makes an election message one of a later version, with unknown flags and
// fields. It adds two extra messages: an envelope of an unknown kind, and an election
// message whose kind (its second byte) is unknown.
func variants(k kind, payload []byte) []envelope {
	if k != kindMessage || len(payload) < 3 {
		return []envelope{{kind: k, payload: payload}}
	}
	payload[0] = version
	payload[2] |= 0xfc
	payload = append(payload, laterFields...)
	unknown := slices.Clone(payload)
	unknown[1] = 99
	return []envelope{{kind: k, payload: payload}, {kind: 99, payload: payload}, {kind: k, payload: unknown}}
}
