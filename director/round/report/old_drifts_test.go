package report

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestOldDriftsAreForgotten(t *testing.T) {
	rec := NewRecorder(slog.New(slog.DiscardHandler), nil, false)
	old, recent := table.Pair{Service: table.ServiceKey{FWMark: 1}}, table.Pair{Service: table.ServiceKey{FWMark: 2}}
	rec.drifted[old] = time.Now().Add(-driftLogInterval)
	rec.drifted[recent] = time.Now().Add(time.Hour)
	rec.Use(facts.Running{Config: &config.Config{}})
	if _, kept := rec.drifted[recent]; !kept || len(rec.drifted) != 1 {
		t.Errorf("got %v, want only %v", rec.drifted, recent)
	}
}
