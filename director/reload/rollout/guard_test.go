package rollout

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/reload"
)

// TestSentFileIsRefused sends files to lb2 as a director would that doesn't check them itself.
func TestSentFileIsRefused(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("timeout = MARKER\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	withDirectors(t, func(net *network) {
		one := net.nodes["lb1"]
		head, _, _ := strings.Cut(one.text(""), "[director]")
		head += "[[vip]]\naddress = \"192.0.2.10/32\"\ninterface = \"lo\"\n"
		long := strings.Repeat("x", 1<<20)
		for _, tt := range []struct{ text, want string }{
			{
				head + "[director]\nstate_dir = '''\ninherit_capabilities = true\n[hooks]\nreload = ['/bin/true']\n# '''\n",
				"sent.toml:9: state_dir is a per-director setting",
			},
			{"include = ['" + secret + "']\n" + head, "sent.toml:1: include: for security, a configuration sent by another director can't add"},
			{head + "[director]\n[hooks]\nreload = '/bin/true'\n", "sent.toml:10: reload: for security, a configuration sent by another director can't add"},
			{"\ufeff\ufeff" + head + "[hooks]\nreload = '/bin/true'\n", "sent.toml"},
			{head + "[ipvs]\ntcp_timeout = '" + long + "'\nudp_timeout = '" + long + "'\n", "the log of this director has the whole text"},
		} {
			step := reload.Step{Do: reload.Check, Change: "c", Name: "sent.toml", Text: []byte(tt.text)}
			_, err := one.files.request(net.t.Context(), "lb2", step)
			if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "MARKER") {
				net.t.Errorf("%.300s\ngot %v, want %q", tt.text, err, tt.want)
			}
		}
		net.have("afterwards", oldFile)
		net.nodes["lb2"].log.Reset()
	})
}

// TestCheckedFileExpires: a program that the operator has removed doesn't come back with a
// file that was checked while it was still allowed.
func TestCheckedFileExpires(t *testing.T) {
	withDirectors(t, func(net *network) {
		const hook = "[hooks]\nreload = '/bin/true'\n"
		one, two := net.nodes["lb1"], net.nodes["lb2"]
		load := func(rest string) {
			if err := os.WriteFile(two.file, []byte(two.text(rest)), 0o644); err != nil {
				net.t.Fatal(err)
			}
			if a, err := two.files.o.Reloader.Apply(net.t.Context(), reload.Request{}); err != nil || a.Error != "" {
				net.t.Fatal(a, err)
			}
		}
		load(hook)
		check := reload.Step{Do: reload.Check, Change: "c", Text: []byte(one.text(hook))}
		if _, err := one.files.request(net.t.Context(), "lb2", check); err != nil {
			net.t.Fatal(err)
		}
		load(oldFile)
		_, err := one.files.request(net.t.Context(), "lb2", reload.Step{Do: reload.Switch, Change: "c", Confirm: switchTrial})
		if err == nil || !strings.Contains(err.Error(), "has loaded a different file") {
			net.t.Errorf("switch: %v", err)
		}
		net.have("afterwards", oldFile)
	})
}
