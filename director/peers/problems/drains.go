package problems

import (
	"context"
	"encoding/json"
	"errors"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/peers"
)

// Drain is a drain that a real server has asked for by drain_status. A director that has missed that answer only
// sees the server fail, so the others send their drains after their problems.
type Drain struct {
	Virtual, Real string
	Until         time.Time
}

const (
	firstDrainPage = maxProblemPages
	maxDrainPages  = 16
	drainsPerPage  = 30
)

// drainEnds has the Unix time at which each drain ends, by drainKey.
type drainEnds map[uint64]int64

func drainKey(virtual, real string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(virtual + "\n" + real))
	return h.Sum64()
}

func (e drainEnds) of(virtual, real string) (until time.Time, ok bool) {
	end, ok := e[drainKey(virtual, real)]
	return time.Unix(end, 0), ok
}

func paginateDrains(drains []Drain) (pages []drainEnds) {
	for part := range slices.Chunk(drains, drainsPerPage) {
		page := drainEnds{}
		for _, d := range part {
			page[drainKey(d.Virtual, d.Real)] = d.Until.Unix()
		}
		pages = append(pages, page)
	}
	return pages[:min(len(pages), maxDrainPages)]
}

func (c *Exchange) askDrains(ctx context.Context, director string, pages int) (drainEnds, error) {
	all := drainEnds{}
	for n := range min(pages, maxDrainPages) {
		answer, err := peers.Problems.Ask(ctx, c.Peers, director, []byte{byte(firstDrainPage + n)})
		var page drainEnds
		if err := errors.Join(err, json.Unmarshal(answer, &page)); err != nil {
			return nil, err
		}
		maps.Copy(all, page)
	}
	return all, nil
}

// answerDrains returns an empty page if the list has become shorter since the asking director got its length.
func (c *Exchange) answerDrains(n int) []byte {
	var page drainEnds
	if n < len(c.drainPages) {
		page = c.drainPages[n]
	}
	answer, _ := json.Marshal(page) // plain values
	return answer
}
