package daemon

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

// TestAcceptedFileKeepsItsFormat: a TOML file was replaced by one that looks like ldirectord's, and the director refused that.
func TestAcceptedFileKeepsItsFormat(t *testing.T) {
	file, text := filepath.Join(t.TempDir(), "farm.conf"), []byte("virtual=192.0.2.10:80\n\twrong\n")
	accepted, _, err := config.Parse(file, []byte("[[virtual]]\naddress = \"192.0.2.10:80\"\nreal = [\"192.0.2.11\"]\n"))
	if err != nil {
		t.Fatal(err)
	}
	hash := sha256.Sum256(fmt.Appendf(nil, "%x", sha256.Sum256(text)))
	refusal := fmt.Appendf(nil, `{"hash": "%x", "accepted": %s}`, hash, accepted.Pack())
	if err := errors.Join(os.WriteFile(file, text, 0o600), os.WriteFile(file+".refused", refusal, 0o600)); err != nil {
		t.Fatal(err)
	}
	type otherFormat struct{ OwnFormat }
	p := Process{File: file, Format: otherFormat{}, Log: slog.New(slog.DiscardHandler)}
	err = p.Load(t.Context(), func(cfg *config.Config, _ []config.Warning, err error) (*config.Config, error) { return cfg, err })
	if _, own := p.Format.(OwnFormat); err != nil || p.Config == nil || !own {
		t.Errorf("the format is %T: %v", p.Format, err)
	}
}
