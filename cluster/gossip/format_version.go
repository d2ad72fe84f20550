//go:build !futureversion

package gossip

// version is the version of the envelope and the metadata that this ipvsd writes.
const version = 1

// For tests, future_version_for_tests.go replaces these functions to simulate a later version.
func extendEnvelope(head []byte) []byte { return head }
func extendMeta(fields []byte) []byte   { return fields }

func variants(k kind, payload []byte) []envelope { return []envelope{{kind: k, payload: payload}} }
