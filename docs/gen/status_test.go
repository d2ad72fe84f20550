package gen

import (
	"reflect"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/convert"
)

// TestObjectsUndescribed: a field without a name in JSON or without a comment is
// an error, so that no page leaves one out.
func TestObjectsUndescribed(t *testing.T) {
	_, err := Objects(reflect.TypeFor[convert.Note](), "../..", "github.com/ipvsd/ipvsd")
	if err == nil || !strings.Contains(err.Error(), "Note.File: no name in JSON") {
		t.Error(err)
	}
	s, err := readSource("../../director/convert")
	if err != nil {
		t.Fatal(err)
	}
	if s.comments["Note.Line"] != "starts at 1; 0: the whole file" || s.comments["Note.Text"] != "" {
		t.Errorf("comments of Note: %q, %q", s.comments["Note.Line"], s.comments["Note.Text"])
	}
}

// TestSlug: the anchors of headings are GitHub's.
func TestSlug(t *testing.T) {
	for heading, want := range map[string]string{
		"`virtuals[].reals[]`": "virtualsreals", "Who may be active: `quorum`": "who-may-be-active-quorum", "smtp, submission": "smtp-submission",
	} {
		if got := slug(heading); got != want {
			t.Errorf("%q: %q, want %q", heading, got, want)
		}
	}
}
