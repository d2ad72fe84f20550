// Package serving finds out which real servers get clients, on this director and on those that hold the addresses.
// `drain --keep` and `enable --wait` depend on that.
package serving

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/round/report"
	"github.com/ipvsd/ipvsd/director/table"
)

// use says what a director does with a real server, from worse to better. Directors send it to each other.
type use byte

const (
	useUnseen  use = iota // the director doesn't hold the address, or doesn't know the real server
	useUnfit              // it is down, or taken out
	usePending            // it has no weight yet, or has passed no check since its return
	useReserve            // it has no weight because the file says so
	useServing            // it has weight in the kernel, and its check doesn't fail
)

const usesPerMessage = 128

// Uses has a use for each member.DrainID.
type Uses map[uint64]use

// Own returns what this director does with the real servers of some virtual services whose addresses it holds.
func Own(v report.Snapshot, states map[checker.ID]checker.State, have table.State, held map[table.ServiceKey]bool) Uses {
	uses := Uses{}
	for key := range held {
		writer := v.Decision.Of(key).Writer
		for _, r := range v.Virtuals[key].Reals {
			pair := table.Pair{Service: key, Real: r.Addr}
			known := v.Reals[pair]
			weight := have[key].Reals[r.Addr].Weight
			switch id, why := member.DrainID(pair), v.Decision.Reason(pair); {
			case why.Rule == decide.OtherRole: // it gets its clients without this director
			case writer.IsValid() && writer != r.Addr && why.Rule != decide.Overridden:
				uses[id] = useReserve // also a replica that the check keeps out
			case states[v.Checks[pair]] == checker.Down, why.Rule == decide.Overridden, why.Rule == decide.Suspended, why.Rule == decide.NoAccount:
				uses[id] = useUnfit
			case known.IsReturning() && (weight > 0 || why.Rule == decide.Returning):
				uses[id] = usePending
				if known.Return.Failed {
					uses[id] = useUnfit
				}
			case weight > 0:
				uses[id] = useServing
			case r.Weight == 0 || r.Check.Type == checker.Off || r.Tier > 1 && why.Rule == decide.Pooled && !why.Damped:
				uses[id] = useReserve
			default:
				uses[id] = usePending
			}
		}
	}
	return uses
}

// Asked returns the running real servers that a question is about.
func Asked(run facts.Running, question []byte) (pairs []table.Pair) {
	asked := map[uint64]bool{}
	for ; len(question) >= 8; question = question[8:] {
		asked[binary.BigEndian.Uint64(question)] = true
	}
	for p := range run.Checks {
		if asked[member.DrainID(p)] {
			pairs = append(pairs, p)
		}
	}
	return pairs
}

// Answer returns a use for each member.DrainID in the question.
func (uses Uses) Answer(question []byte) (answer []byte) {
	for ; len(question) >= 8; question = question[8:] {
		answer = append(answer, byte(uses[binary.BigEndian.Uint64(question)]))
	}
	return answer
}

// Holders is what the directors that hold the addresses do with some real servers.
type Holders struct {
	uses map[table.Pair]use      // the worst of their answers
	by   map[table.Pair][]string // the directors that answered
}

// NewHolders begins with this director.
func NewHolders(director string, own Uses, pairs []table.Pair) Holders {
	h := Holders{uses: map[table.Pair]use{}, by: map[table.Pair][]string{}}
	h.Ask(director, pairs, func(question []byte) ([]byte, error) { return own.Answer(question), nil })
	return h
}

// Ask adds the answers of a director. One that does not answer has no say.
func (h Holders) Ask(director string, pairs []table.Pair, send func(question []byte) ([]byte, error)) {
	uses, _ := askUses(pairs, send)
	for p, u := range uses {
		if h.by[p] = append(h.by[p], director); len(h.by[p]) == 1 || u < h.uses[p] {
			h.uses[p] = u
		}
	}
}

// askUses returns the answers of one director, except for useUnseen. With an error, they are only some.
func askUses(pairs []table.Pair, send func(question []byte) ([]byte, error)) (map[table.Pair]use, error) {
	uses := map[table.Pair]use{}
	for part := range slices.Chunk(pairs, usesPerMessage) {
		var question []byte
		for _, p := range part {
			question = binary.BigEndian.AppendUint64(question, member.DrainID(p))
		}
		answer, err := send(question)
		if len(answer) != len(part) {
			return uses, cmp.Or(err, errors.New("incomplete answer"))
		}
		for i, p := range part {
			if u := use(answer[i]); u != useUnseen {
				uses[p] = u
			}
		}
	}
	return uses, nil
}
