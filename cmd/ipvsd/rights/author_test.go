package rights

import (
	"fmt"
	"testing"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

func TestAuthorOf(t *testing.T) {
	group := func(id int) safefile.Writer { return safefile.Writer{Kind: safefile.Group, ID: id} }
	const daemon = 1 // a user with a private group in Debian and Ubuntu
	for _, c := range []struct {
		writers safefile.Writers
		want    string
	}{
		{safefile.Writers{{ID: 4001}, {ID: 4001}}, "4001 []"},
		{safefile.Writers{group(4002), group(4002)}, "65534 [4002]"},
		{safefile.Writers{group(4002), group(4003)}, "65534 []"},
		{safefile.Writers{{ID: daemon}, group(daemon)}, "1 [1]"},
		{safefile.Writers{{ID: daemon}, {Kind: safefile.Anyone}, {ID: daemon}}, "65534 []"},
	} {
		if a := authorOf(c.writers); fmt.Sprint(a.UID, a.groups) != c.want {
			t.Errorf("%+v: %+v, want %s", c.writers, a.Account, c.want)
		}
	}
}

// A director that runs as nobody gives no rights to a file that all can change.
func TestOnlyItsUserGetsTheDirectorsRights(t *testing.T) {
	for _, c := range []struct {
		director int
		writer   safefile.Writer
		limited  bool
	}{
		{4001, safefile.Writer{ID: 4001}, false},
		{4001, safefile.Writer{ID: 4002}, true},
		{nobody, safefile.Writer{Kind: safefile.Anyone}, true},
	} {
		r := Runner{running: &identity{Account: Account{UID: c.director}}}
		r.setAuthor(authorOf(safefile.Writers{c.writer}))
		if r.Author.Limited() != c.limited {
			t.Errorf("want %+v", c)
		}
	}
}
