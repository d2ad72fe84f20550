package monitoring

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

func awaitLogLine(d *farm.Director, pattern string) {
	d.T.Helper()
	line := regexp.MustCompile(pattern)
	lab.Eventually(d.T, d.Name+" logs "+pattern, func() bool { return line.MatchString(d.Proc.Output()) })
}

// TestProblemsAreLogged wants no warning for what an operator does, and warnings for a death.
func TestProblemsAreLogged(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	one, two := c.Directors[0], c.Directors[1]

	for i, d := range c.Directors {
		d.Reload(c.File(i, farm.Witnessed) + "weight = 2\n")
	}
	lab.Eventually(t, "the standby has all connections", two.HasAllConnections)
	one.Must("withdraw", one.Name)
	c.AwaitHolder(two.Name)
	one.Must("announce", one.Name)
	two.Stop()
	c.AwaitHolder(one.Name)
	awaitLogLine(one, `INFO msg="problem began" code=director_stopped`)
	alarm := regexp.MustCompile(`(WARN|ERROR) msg="(problem|group changed|.*config-skew).*`)
	if got := alarm.FindAllString(one.Proc.Output()+two.Proc.Output(), -1); got != nil {
		t.Errorf("planned work logged %q, want no warning", got)
	}

	two.Launch()
	awaitLogLine(one, `INFO msg="problem ended" code=director_stopped`)
	c.AwaitHolder(one.Name)
	one.PowerOff()
	awaitLogLine(two, `WARN msg="group changed state" .* to=active`)
	awaitLogLine(two, `WARN msg="problem began" code=director_lost .*about=loadb1`)
	one.Host.Heal()
	one.Launch()
	awaitLogLine(two, `INFO msg="problem ended" code=director_lost`)
	if got := strings.Count(two.Proc.Output(), `began" code=director_lost`); got != 1 {
		t.Errorf("the death was logged %d times, want once", got)
	}
}

func TestOtherNamesAreLogged(t *testing.T) {
	c := farm.NewCluster(t, 2)
	names := []string{`name = "alpha"`, `name = "beta"`}
	c.StartWith(func(i int) string {
		return c.Head(i, `profile = "relaxed"`) + farm.WebFile("", farm.Real1+"\n"+names[i])
	})
	time.Sleep(time.Minute)
	awaitLogLine(c.Directors[0], `WARN msg="problem began" code=names_differ`)
}
