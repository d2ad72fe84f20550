package member

import (
	"encoding/binary"
	"log/slog"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
)

// FuzzOriginsRequest: a request can report only this director as the one that lacks connections, and the reply can be read.
func FuzzOriginsRequest(f *testing.F) {
	f.Add([]byte{msgOrigins, 1, 'b'})
	f.Add([]byte{msgOrigins, 0, 'b'})
	f.Add([]byte{msgOrigins})
	f.Fuzz(func(t *testing.T, request []byte) {
		m := &Member{updated: worker.NewSignal()}
		m.log = slog.New(slog.DiscardHandler)
		m.cfg.Store(&config.Config{Cluster: &config.Cluster{Name: "a"}})
		s := &syncDelivery{Member: m, problems: map[[2]string]time.Time{}}
		if reply := s.reply(t.Context(), request); reply != nil && (len(reply) != 1+binary.Size(origins{}) || reply[0] != msgOrigins) {
			t.Errorf("reply %x", reply)
		}
		reported := len(request) > 2 && request[1] == 1
		if (len(s.problems) == 1) != reported {
			t.Errorf("problems %v", s.problems)
		}
		for key := range s.problems {
			if key != [2]string{string(request[2:]), "a"} {
				t.Errorf("a problem of %q", key)
			}
		}
	})
}

// FuzzOriginsReplies: no counts make the sync broken at the first measurement, without connections, or while all arrive.
func FuzzOriginsReplies(f *testing.F) {
	busy, _ := binary.Append(nil, binary.BigEndian, [4]origins{{Own: share{50, 20}}, {}, {Own: share{50, 20}}, {}})
	f.Add(busy)
	f.Fuzz(func(t *testing.T, replies []byte) {
		var o [4]origins // sender and receiver, twice
		if _, err := binary.Decode(replies, binary.BigEndian, &o); err != nil {
			return
		}
		first := delivery{}.next(o[0], o[1])
		if first.broken {
			t.Errorf("broken at once: %+v", o)
		}
		if first.next(origins{}, o[3]).broken {
			t.Errorf("broken without connections: %+v", o)
		}
		o[3].Synced = o[2].Own
		if first.next(o[2], o[3]).broken {
			t.Errorf("broken although the receiver has all connections: %+v", o)
		}
	})
}
