package conns

import (
	"os"
	"testing"
)

func TestShare(t *testing.T) {
	const mb = 1 << 20
	for name, tt := range map[string]struct {
		memory   Memory
		entries  uint64
		from, to float64
	}{
		"a small table beside a hog": {Memory{Total: 490 * mb}, 44, 0, 0.01},
		"a large one beside a hog":   {Memory{Total: 490 * mb}, 240_000, 0.25, 0.5},
		"the same with 2 GB":         {Memory{Total: 2000 * mb}, 240_000, 0.1, 0.2},
		"a flood":                    {Memory{Total: 2000 * mb, Available: 300 * mb}, 4_000_000, 0.8, 0.81},
		"nothing is known":           {Memory{}, 0, 0, 0},
	} {
		if got := tt.memory.Share(tt.entries * EntryBytes); !(got >= tt.from && got <= tt.to) {
			t.Errorf("%s: %.2f, want %.2f to %.2f", name, got, tt.from, tt.to)
		}
	}
}

func FuzzReadMemory(f *testing.F) {
	f.Add("MemTotal:         491520 kB\nMemAvailable:          0 kB\nSUnreclaim:        12000 kB\n", uint32(44))
	f.Add("MemTotal: 18446744073709551615 kB\nMemAvailable: -1 kB\nSUnreclaim:", uint32(0))
	proc := f.TempDir()
	f.Fuzz(func(t *testing.T, text string, entries uint32) {
		if err := os.WriteFile(proc+"/meminfo", []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		m, err := ReadMemory(proc)
		if share := m.Share(uint64(entries) * EntryBytes); err == nil && !(share >= 0 && share <= 1) {
			t.Errorf("%+v: %d entries have a share of %v", m, entries, share)
		}
	})
}
