package override

import (
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

var webNode = table.Pair{Service: web, Real: node}

// testDirector is a Manager with the calls that the director's loop makes.
type testDirector struct {
	*Manager
	t      *testing.T
	logged strings.Builder
}

// farmOf returns a configuration. Each list has the real servers of a virtual service: web, tls and mail.
// An entry such as "1:8080=a" stands for 10.0.0.1:8080 with the name a.
func farmOf(t *testing.T, lists ...string) *config.Config {
	t.Helper()
	var text string
	for i, list := range lists {
		var reals []string
		for entry := range strings.FieldsSeq(list) {
			addr, name, isNamed := strings.Cut(entry, "=")
			if isNamed {
				name = fmt.Sprintf(", name = %q", name)
			}
			reals = append(reals, fmt.Sprintf("{ address = '10.0.0.%s'%s }", addr, name))
		}
		text += fmt.Sprintf("[[virtual]]\nname = %q\naddress = '192.0.2.10:%d'\nforward = 'nat'\nreal = [%s]\n",
			[]string{"web", "tls", "mail"}[i], []int{80, 443, 25}[i], strings.Join(reals, ", "))
	}
	return parseFarm(t, text)
}

func parseFarm(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Director.StateDir = ""
	return cfg
}

func newDirector(t *testing.T, cfg *config.Config) *testDirector {
	d := &testDirector{t: t}
	d.Manager = NewManager(cfg, slog.New(slog.NewTextHandler(&d.logged, nil)))
	d.Describe = func(p table.Pair) string { return p.Real.String() }
	d.restore(Set{})
	return d
}

// try carries out a command, by default for 10.0.0.1. It returns the notes and the events.
func (d *testDirector) try(r Request) (output string, _ error) {
	if r.Real == "" {
		r.Real = "10.0.0.1"
	}
	targets, err := FindTargets(d.WithStandIns(), r.Wish, []Request{r})
	if err != nil {
		return "", err
	}
	notes, err := d.Apply(r.Wish, targets, "lb1")
	return strings.Join(append(notes, d.update()...), "\n"), err
}

// do carries out commands, and returns the output of the last one.
func (d *testDirector) do(requests ...Request) (output string) {
	d.t.Helper()
	for _, r := range requests {
		var err error
		if output, err = d.try(r); err != nil {
			d.t.Fatalf("%+v: %v", r, err)
		}
	}
	return output
}

// changeReal carries out `ipvsd real` for the virtual service web.
func (d *testDirector) changeReal(action Action, real string) {
	d.t.Helper()
	q := RealRequest{Action: action, Virtual: "web", Real: real, MayAdd: true}
	if _, err := d.ChangeReals(q, "lb1"); err != nil {
		d.t.Fatal(err)
	}
}

// update returns the texts of the events.
func (d *testDirector) update() (texts []string) {
	for _, e := range d.Update(time.Now(), func(table.Pair) string { return "up" }) {
		texts = append(texts, e.Text)
	}
	return texts
}

// maintain sets the files in the maintenance directory.
func (d *testDirector) maintain(paths ...string) []string {
	files := maintenanceFiles{}
	for _, path := range paths {
		key, _, _ := fileKey(filepath.Base(path))
		files[key] = path
	}
	d.maintenance.publish(files)
	return d.update()
}

// held lists the holds on the configured real servers, such as "1:80/anna".
func (d *testDirector) held() string {
	var list []string
	for _, v := range d.base.Virtuals {
		for _, r := range v.Reals {
			for _, by := range holders(d.set, table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}) {
				list = append(list, strings.TrimPrefix(r.Addr.String(), "10.0.0.")+"/"+by)
			}
		}
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func realAt(text string) netip.AddrPort { return netip.MustParseAddrPort("10.0.0." + text) }

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %#v, want %#v", what, got, want)
	}
}

// wantText requires a part of a text. If want is empty, the text must be empty.
func wantText(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}
