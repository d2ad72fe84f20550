package rollout

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/reload"
)

// Only lb2 has some virtual services, whose names need several messages.
func TestReportNamesWhatAnotherDirectorLoses(t *testing.T) {
	withDirectors(t, func(net *network) {
		two := net.nodes["lb2"]
		want := reload.Report{Name: "lb2", Kept: two.file + ".replaced.1"}
		want.Changes = []string{"[cluster] profile standard -> relaxed"} // no virtual service remains
		var services strings.Builder
		for port := 1000; port < 1200; port++ {
			name := fmt.Sprintf("shop-%.12x", sha256.Sum256(fmt.Append(nil, port)))
			fmt.Fprintf(&services, "[[virtual]]\nname = %q\naddress = \"192.0.2.10:%d\"\nreal = [{address = \"192.0.2.11\"}]\n", name, port)
			want.Changes = append(want.Changes, fmt.Sprintf("virtual %s removed (192.0.2.10:%d/tcp)", name, port))
		}
		newer := two.text(newFile + services.String())
		if err := os.WriteFile(two.file, []byte(newer), 0o644); err != nil {
			net.t.Fatal(err)
		}
		if a, _ := two.files.o.Reloader.Apply(net.t.Context(), reload.Request{}); a.Error != "" {
			net.t.Fatal(a.Error)
		}

		if diff := cmp.Diff(want, net.apply(0).Others[0]); diff != "" {
			net.t.Errorf("the report (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(reload.Report{Name: "lb2"}, net.apply(0).Others[0]); diff != "" {
			net.t.Errorf("the report of a second command (-want +got):\n%s", diff)
		}
		kept, _ := os.ReadFile(want.Kept)
		if diff := cmp.Diff(newer, string(kept)); diff != "" {
			net.t.Errorf("the kept file (-want +got):\n%s", diff)
		}
	})
}

func TestOwnReplacedFileIsKept(t *testing.T) {
	withDirectors(t, func(net *network) {
		one := net.nodes["lb1"]
		a, _ := one.files.Apply(net.t.Context(), Request{Text: one.text(newFile), UID: os.Getuid()})
		if got, _ := os.ReadFile(a.Kept); string(got) != one.text(oldFile) {
			net.t.Errorf("the copy %q has %q, want %q", a.Kept, got, one.text(oldFile))
		}
	})
}

func TestMissingReportRefusesNothing(t *testing.T) {
	withDirectors(t, func(net *network) {
		two := net.nodes["lb2"]
		answer := two.answer
		two.answer = func(ctx context.Context, question []byte) []byte {
			if question[1] == msgReport {
				return nil
			}
			return answer(ctx, question)
		}
		if diff := cmp.Diff(reload.Report{Name: "lb2", Unknown: true}, net.apply(0).Others[0]); diff != "" {
			net.t.Errorf("the report (-want +got):\n%s", diff)
		}
		net.have("without the report", newFile)
	})
}
