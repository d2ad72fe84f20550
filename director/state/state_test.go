package state

import (
	"os"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestSizeLimits(t *testing.T) {
	limits := map[File]int64{
		Overrides: 256 << 20, Services: 256 << 20, Discovered: 256 << 20,
		Writers: config.MaxFile, Addresses: 16 << 20, FailedMoves: 1 << 20, Sysctls: 4096, Timeouts: 4096,
		DrainStatus: 16 << 20,
	}
	dir := t.TempDir()
	for _, f := range files {
		if err := f.Write(dir, JSON("small", "")); err != nil {
			t.Fatal(err)
		}
		if got, err := Load[string](f, dir); got != "small" {
			t.Errorf("%s has %q: %v", f, got, err)
		}
		if err := os.Truncate(f.Path(dir), limits[f]+1); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Read(dir); err == nil {
			t.Errorf("%s is read with more than %d bytes", f, limits[f])
		}
	}
}
