package report

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestStatusNamesPersistence(t *testing.T) {
	const service = "[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['10.0.0.1']\n"
	for keys, want := range map[string]uint32{"": 0, "persistence = '30m'": 1800} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte(service+keys))
		if err != nil {
			t.Fatal(err)
		}
		s := Snapshot{Running: facts.Running{Config: cfg}, Checker: sameVerdict(checker.Up)}
		if got := s.Virtual(cfg.Virtuals[0], table.Have{}, time.Now()).Persistence; got != want {
			t.Errorf("%q: got %d, want %d", keys, got, want)
		}
	}
}
