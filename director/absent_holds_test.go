package director_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
)

const (
	namedA   = `"ipvsd_id": "a"`
	namedB   = `"ipvsd_id": "b"`
	complete = `"ipvsd_complete": "true"`
)

// by runs a command for web1 as a user.
func (s *site) by(user string, wish override.Action) override.Response {
	s.t.Helper()
	var a override.Response
	switch wish {
	case override.Drain, override.Disable, override.Enable:
		a = s.d.Override(s.t.Context(), override.Request{Wish: wish, Real: "10.0.0.1", By: user})
	default:
		a = s.d.ChangeReal(s.t.Context(), override.RealRequest{Action: wish, Virtual: "web", Real: "10.0.0.1", By: user}, 0)
	}
	if a.Error != "" {
		s.t.Fatalf("%s by %s: %s", wish, user, a.Error)
	}
	return a
}

// wantWeb1 compares whether 10.0.0.1 gets clients after its checks.
func (s *site) wantWeb1(when string, serves bool) {
	s.t.Helper()
	time.Sleep(5 * time.Second)
	if weights := s.table(s.app(1).Service); strings.HasPrefix(weights, "1") != serves {
		s.t.Errorf("%s: the weights are %q, want that web1 serves: %t", when, weights, serves)
	}
}

func (s *site) wantNote(want string) {
	s.t.Helper()
	synctest.Wait()
	if got := strings.Join(s.d.Status(s.t.Context()).Config.Notes, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		s.t.Errorf("the status has the notes %q, want %q", got, want)
	}
}

func TestRequestOutlastsAbsence(t *testing.T) {
	const fromAddress = `"ipvsd_id": "ip-10-0-0-1"`
	for _, c := range []struct {
		name, keep, before, meanwhile, after string
		away                                 time.Duration
		stays                                bool
	}{
		{name: "no name, briefly", stays: true},
		{name: "no name, longer than removal_grace", away: time.Minute},
		{name: "complete", before: complete, meanwhile: complete, after: complete},
		{name: "complete except during the absence", before: complete, after: complete, stays: true},
		{name: "same name", before: namedA, after: namedA, away: 2 * time.Minute, stays: true},
		{name: "same name, complete", before: namedA, meanwhile: complete, after: namedA, stays: true},
		{name: "another name", before: namedA, after: namedB},
		{name: "no name any more", before: namedA, away: time.Minute},
		{name: "a name made from the address", before: fromAddress, after: fromAddress, away: time.Minute},
		{name: "long keep_holds", keep: "1h", meanwhile: complete, away: 2 * time.Minute, stays: true},
		{name: "long keep_holds, another name", keep: "1h", before: namedA, after: namedB},
		{name: "no keep_holds", keep: "0s", before: namedA, after: namedA},
	} {
		for _, wish := range []override.Action{override.Drain, override.RemoveReal} {
			for _, stopped := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/stopped=%t", c.name, wish, stopped), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s := runListedSite(t, "", c.before)
						if c.keep != "" {
							s.file = edited(s.file, "discover = {", fmt.Sprintf("discover = { keep_holds = %q,", c.keep))
							s.reload(s.file)
						}
						s.list(1, 4)
						s.by("anna", wish)
						s.labels = c.meanwhile
						s.list(4)
						if stopped {
							_ = s.stop()
						}
						time.Sleep(c.away)
						s.labels = c.after
						s.list(1, 4)
						if stopped {
							s.restart(t)
						}
						s.wantWeb1("listed again", !c.stays)
					})
				})
			}
		}
	}
}

func TestEnableWhileUnlisted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runListedSite(t, "", namedA)
		s.list(1, 4)
		s.by("anna", override.Drain)
		s.list(4)
		s.wantNote("named a, is not listed, but held until 2000-01-08")
		s.by("anna", override.Enable)
		s.wantNote("")
		s.list(1, 4)
		s.wantWeb1("listed again", true)
	})
}

func TestHoldOfAStandInHasItsName(t *testing.T) {
	for label, stays := range map[string]bool{namedA: true, namedB: false} {
		synctest.Test(t, func(t *testing.T) {
			s := runListedSite(t, "", namedA)
			s.list(2)
			s.list(3)
			s.by("anna", override.Disable)
			time.Sleep(2 * time.Minute)
			s.labels = label
			s.list(1, 3)
			s.wantWeb1("listed again with "+label, !stays)
		})
	}
}

// TestHoldWaitsForANewSource moves a held server to a source that answers only after more than removal_grace.
func TestHoldWaitsForANewSource(t *testing.T) {
	for _, from := range []string{"file", "source"} {
		for _, how := range []string{"reload", "restart"} {
			for _, lists := range []bool{true, false} {
				t.Run(fmt.Sprintf("%s/%s/lists=%t", from, how, lists), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s := runListedSite(t, "", namedA)
						s.list(1, 4)
						if from == "file" {
							s.reload(edited(s.file, fmt.Sprintf("discover = { file = %q }", s.path), "real = ['10.0.0.1', '10.0.0.4']"))
						}
						s.by("anna", override.Drain)
						next := filepath.Join(t.TempDir(), "next.json")
						s.file, s.path = edited(s.file, s.path, next), next
						if how == "reload" {
							s.reload(s.file)
						} else {
							s.restart(t)
						}
						time.Sleep(2 * time.Minute)
						if from == "file" || how == "restart" { // otherwise the old list stays in use
							s.wantNote("held until its source answers: drain by anna")
						}
						s.labels = namedB
						if !lists {
							s.labels = complete
							s.list(4)
							s.labels = namedB
						}
						s.list(1, 4)
						s.wantWeb1("listed by the new source", !lists)
					})
				})
			}
		}
	}
}

func TestHoldOutlastsTheSourceOfATrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runListedSite(t, "", complete)
		s.list(1, 4)
		s.by("anna", override.Drain)
		other := filepath.Join(t.TempDir(), "other.json")
		if err := os.WriteFile(other, []byte(`[{"targets": ["10.0.0.4"], "labels": {`+complete+`}}]`), 0o644); err != nil {
			t.Fatal(err)
		}
		s.d.SetTrial(&status.Trial{})
		s.reload(edited(s.file, s.path, other))
		time.Sleep(2 * time.Minute)
		s.wantNote("held until the trial ends")
		s.reload(s.file)
		s.d.SetTrial(nil)
		s.wantWeb1("after the rollback", false)
	})
}

func TestRemovalFromTheFileBesideASourceEndsAHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runListedSite(t, "real = ['10.0.0.1']", "")
		s.list(4)
		s.by("anna", override.Drain)
		s.reload(edited(s.file, "real = ['10.0.0.1']", ""))
		s.reload(s.file)
		s.wantWeb1("in the file again", true)
	})
}

func TestRealAddEndsOnlyOwnHolds(t *testing.T) {
	const web = "[[virtual]]\nname = 'web'\naddress = '192.0.2.10:80'\nreal = ['10.0.0.1', '10.0.0.2']\n"
	const mail = "[[virtual]]\nname = 'mail'\naddress = '192.0.2.10:25'\nreal = ['10.0.0.1', '10.0.0.2']\n"
	for _, c := range []struct {
		name, file, holders string
		serves              bool
	}{
		{"own", web, "deploy", true},
		{"a colleague's", web, "anna", false},
		{"both", web, "anna deploy", false},
		{"own, also in another virtual service", web + mail, "deploy", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := runSite(t, c.file)
				for holder := range strings.FieldsSeq(c.holders) {
					s.by(holder, override.Drain)
				}
				s.by("deploy", override.RemoveReal)
				s.wantNote("it is also held: drain by")
				s.by("deploy", override.AddReal)
				s.wantWeb1("added again", c.serves)
				if !c.serves {
					s.by(strings.Fields(c.holders)[0], override.Enable)
					s.wantWeb1("enabled", true)
				}
			})
		})
	}
}

func TestRollbackKeepsAnEnable(t *testing.T) {
	const file = "[[virtual]]\nname = 'web'\naddress = '192.0.2.10:80'\nreal = [{ name = 'web1', address = '10.0.0.1' }, '10.0.0.2']\n"
	for _, holders := range [][]string{{"anna"}, {"anna", "ben"}} {
		synctest.Test(t, func(t *testing.T) {
			s := runSite(t, file)
			for _, holder := range holders {
				s.by(holder, override.Drain)
			}
			s.d.SetTrial(&status.Trial{})
			s.reload(edited(file, "10.0.0.1", "10.0.0.3"))
			s.d.Override(t.Context(), override.Request{Wish: override.Enable, Real: "web1", By: "anna"})
			s.reload(file)
			s.d.SetTrial(nil)
			s.wantWeb1("after the rollback", len(holders) == 1)
			if got := s.firstReal().Holds; len(got) != len(holders)-1 {
				t.Errorf("of the holders %v, the server has the holds %+v", holders, got)
			}
		})
	}
}
