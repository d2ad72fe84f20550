package monitoring

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestFarmProperty lets a rest and each kind of outage last until the farm's property has judged it.
// The script test/internal/farm/planted-faults runs it with directors that hide these outages.
func TestFarmProperty(t *testing.T) {
	file := farm.WebFile("", farm.Real1)
	visit := func(n *farm.Network) { n.Client.Load("http://"+farm.VIP4+"/", lab.Every(500*time.Millisecond)) }
	awaitOutage := func(d *farm.Director) {
		lab.Eventually(d.T, "the outage is reported", func() bool { return d.Verdicts().Outages > 0 })
	}
	t.Run("not_serving", func(t *testing.T) {
		f, webs := farm.NewDR(t, 1)
		f.StartReady(file)
		visit(f.Network)
		lab.Eventually(t, "the farm is silent at rest", func() bool { return f.Verdicts().Rests > 0 })
		webs[0].Close()
		awaitOutage(f.Director)
	})
	t.Run("clients_fail", func(t *testing.T) {
		f := farm.New(t, 1) // without "ipvsd realserver setup"
		f.StartWebs()
		f.StartReady(file)
		visit(f.Network)
		awaitOutage(f.Director)
	})
	t.Run("no_holder", func(t *testing.T) {
		c := farm.NewCluster(t, 3)
		c.Directors[0].Start(c.File(0, ""))
		visit(c.Network)
		awaitOutage(c.Directors[0])
	})
}
