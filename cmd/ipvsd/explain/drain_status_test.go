package explain

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/statustest"
)

func TestDrainStatusIsNoFailedCheck(t *testing.T) {
	st := statustest.States()["leaves-by-itself"].Status
	last := st.Virtuals[0].Reals[1].Check.Last
	last.AsksDrain, last.Reason = true, "status 410"
	s := &explainer{now: statustest.Now, about: "192.168.0.102", status: &st}
	if err := s.explain(); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	if err := s.answer().WriteText(&got); err != nil {
		t.Fatal(err)
	}
	if want := "was answered: status 410"; !strings.Contains(got.String(), want) {
		t.Errorf("got\n%s\nwant %q in it", got.String(), want)
	}
}
