//go:build recipes

package manual

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// recipe is a walk through one page, which the test interrupts to start clients and cause faults.
type recipe struct {
	*walk
	rest []*block // the blocks that have not run yet
}

// newRecipe builds the tutorial's machines. Those in machines get ipvsd and the page's name, which is the key.
func newRecipe(t *testing.T, page string, machines map[string]string) *recipe {
	t.Helper()
	shims, err := filepath.Abs("testdata/recipes")
	if err != nil {
		t.Fatal(err)
	}
	r := &recipe{walk: newWalk(t), rest: readPage(t, page)}
	r.env = append(r.env, "PATH="+shims+":"+filepath.Join(shims, "../tutorial")+":"+os.Getenv("PATH"))
	for name, machine := range machines {
		r.hosts[name] = r.hosts[machine]
		r.sh(name, "hostname "+name+"; apt install -y ./ipvsd_*.deb; touch /etc/ipvsd/ipvsd.toml")
	}
	t.Cleanup(func() {
		if t.Failed() {
			for name := range machines {
				if log, err := r.hosts[name].Try("cat", "/run/ipvsd.log"); err == nil {
					t.Logf("--- %s\n%s", name, log)
				}
			}
		} else if len(r.rest) > 0 {
			t.Errorf("%s: the test didn't run this block", r.rest[0].place)
		}
	})
	return r
}

// runUntil runs the page up to the block that contains text, without that block.
func (r *recipe) runUntil(text string) {
	r.t.Helper()
	i := slices.IndexFunc(r.rest, func(b *block) bool { return strings.Contains(b.text, text) })
	if i < 0 {
		r.t.Fatalf("no further block of the page has %q", text)
	}
	r.runAll(r.rest[:i])
	r.rest = r.rest[i:]
}

// runRest runs the page to its end.
func (r *recipe) runRest() {
	r.t.Helper()
	r.runAll(r.rest)
	r.rest = nil
}

// sh runs commands that are not on the page.
func (r *recipe) sh(host, text string) {
	r.t.Helper()
	r.run(&block{place: text, text: text + "\n"}, host)
}

// await repeats commands that are not on the page until they succeed.
func (r *recipe) await(host, text string) {
	r.t.Helper()
	r.run(&block{place: text, text: text + "\n", again: true}, host)
}

// serve starts a program that runs until the test ends.
func (r *recipe) serve(host, command string) *lab.Proc {
	h := r.hosts[host]
	p := h.StartCmd(r.command(r.t.Context(), h, "exec "+command))
	farm.LogOnFailure(r.t, host+"# "+command, p)
	return p
}
