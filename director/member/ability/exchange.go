package ability

import (
	"bytes"
	"compress/flate"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/peers"
)

// A request with the topic peers.Abilities has a question, in JSON. The answer is: digest 8 bytes | size of
// the report 4 | a part of the report, which is the abilities by group in JSON, compressed by DEFLATE. Only directors whose
// adverts have a digest answer.
const (
	answerHead = 8 + 4
	partSize   = gossip.MaxPayload - 100
	maxReport  = 32 << 20 // bytes, also after decompression

	fetchTime  = 5 * time.Second
	fetchAgain = 200 * time.Millisecond
)

type question struct {
	Offset  int  `json:"offset,omitempty"`
	Refresh bool `json:"refresh,omitempty"` // look for obstacles first

	// Clients failed after this group had moved to the director that is asked.
	Group  string `json:"group,omitempty"`
	Failed string `json:"failed,omitempty"`
}

// report is what the other directors fetch.
type report struct {
	groups  map[string]core.Ability
	encoded []byte
	digest  uint64
}

func newReport(groups map[string]core.Ability) *report {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestSpeed) // the level is valid
	_ = json.NewEncoder(w).Encode(groups)        // plain values, into memory
	_ = w.Close()
	sum := sha256.Sum256(b.Bytes())
	return &report{groups: groups, encoded: b.Bytes(), digest: max(binary.BigEndian.Uint64(sum[:]), 1)}
}

func decodeReport(encoded []byte) (groups map[string]core.Ability, err error) {
	err = json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(encoded)), maxReport)).Decode(&groups)
	return groups, err
}

// Answer answers a request with the topic peers.Abilities.
func (k *Keeper) Answer(ctx context.Context, request []byte) []byte {
	var q question
	if json.Unmarshal(request[1:], &q) != nil {
		return nil
	}
	if q.Failed != "" {
		k.do(ctx, func() { k.failed.set(q.Group, q.Failed) })
	}
	if q.Refresh {
		k.refresh(ctx)
	}
	r := k.own.Load()
	rest := r.encoded[min(max(q.Offset, 0), len(r.encoded)):]
	answer := binary.BigEndian.AppendUint64(nil, r.digest)
	answer = binary.BigEndian.AppendUint32(answer, uint32(len(r.encoded)))
	return append(answer, rest[:min(len(rest), partSize)]...)
}

// version names one report of another director.
type version struct {
	name   string
	digest uint64
}

// reporting returns the other directors that are alive and have a report.
func (k *Keeper) reporting() (list []version) {
	for _, p := range k.Cluster.Election().Peers {
		if p.Alive && p.Digest != 0 {
			list = append(list, version{p.Name, p.Digest})
		}
	}
	return list
}

// follow fetches a report, and waits until it is no longer the current one.
func (k *Keeper) follow(ctx context.Context, v version) {
	defer k.wake.Set()
	for ok := true; ok; ok = worker.Sleep(ctx, fetchAgain) {
		known, _ := k.others.Load(v.name)
		if a, _ := known.(core.Abilities); a.Digest == v.digest {
			k.wake.Set()
			<-ctx.Done()
			return
		}
		limited, cancel := context.WithTimeout(ctx, fetchTime)
		_ = k.fetchReport(limited, v.name, question{}) // the election treats an old report as a doubt
		cancel()
	}
}

var errChanged = errors.New("the report changed while it was fetched")

// fetchReport asks a director the question, and then for the rest of its report.
func (k *Keeper) fetchReport(ctx context.Context, director string, q question) error {
	a := core.Abilities{Director: director}
	var encoded []byte
	for size := 1; len(encoded) < size; q = (question{Offset: len(encoded)}) {
		request, _ := json.Marshal(q) // plain values
		answer, err := peers.Abilities.Ask(ctx, k.Cluster, director, request)
		if err != nil {
			return err
		}
		if len(answer) <= answerHead {
			return errChanged
		}
		digest := binary.BigEndian.Uint64(answer)
		if len(encoded) > 0 && digest != a.Digest {
			return errChanged
		}
		a.Digest, size = digest, min(int(binary.BigEndian.Uint32(answer[8:])), maxReport)
		encoded = append(encoded, answer[answerHead:]...)
	}
	var err error
	if a.Groups, err = decodeReport(encoded); err != nil {
		return err
	}
	return k.owner.Do(ctx, func() error { // both must get two reports in the same order
		k.others.Store(director, a)
		k.Cluster.SetAbilities(a)
		return nil
	})
}
