package seed

import "testing"

func TestOr(t *testing.T) {
	for text, want := range map[string]uint64{"": 7, "0": 0, "57": 57} {
		t.Setenv("SEED", text)
		if got := Or(7); got != want {
			t.Errorf("SEED=%s: got %d, want %d", text, got, want)
		}
	}
}

func TestBadSeed(t *testing.T) {
	for _, text := range []string{"x", "-1", "1.5", "9223372036854775808"} {
		t.Run(text, func(t *testing.T) {
			t.Setenv("SEED", text)
			defer func() { _ = recover() }()
			t.Errorf("got %d, want a panic", Or(7))
		})
	}
}
