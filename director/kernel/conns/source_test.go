package conns

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"
)

func TestPaced(t *testing.T) {
	const size, ms = 100, time.Millisecond
	for _, tt := range []struct {
		name        string
		limit       time.Duration
		first, each time.Duration
		ends        error
		want        int
		wantErr     error
	}{
		{name: "just in time", limit: time.Second, each: 9 * ms, want: size},
		{name: "too slow", limit: time.Second, each: 30 * ms, want: 7, wantErr: ErrTooSlow},
		{name: "a stall at first", limit: time.Second, first: 150 * ms, each: ms, want: size},
		{name: "no deadline", each: time.Second, want: size},
		{name: "another error", limit: time.Second, ends: fs.ErrClosed, want: size, wantErr: fs.ErrClosed},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			if tt.limit > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, tt.limit)
				defer cancel()
			}
			list := func(yield func(Entry, error) bool) {
				time.Sleep(tt.first)
				for range size {
					if time.Sleep(tt.each); !yield(Entry{}, nil) {
						return
					}
				}
				if tt.ends != nil {
					time.Sleep(2 * tt.limit)
					yield(Entry{}, tt.ends)
				}
			}
			got, gotErr := 0, error(nil)
			for _, err := range Paced(ctx, list, size) {
				if gotErr = err; err == nil {
					got++
				}
			}
			if got != tt.want || !errors.Is(gotErr, tt.wantErr) {
				t.Errorf("%s: got %d entries and %v, want %d and %v", tt.name, got, gotErr, tt.want, tt.wantErr)
			}
		})
	}
}

func TestPacedStopsForItsCaller(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	wantsMore := true
	for range Paced(ctx, func(yield func(Entry, error) bool) { wantsMore = yield(Entry{}, nil) }, 1) {
		break
	}
	if wantsMore {
		t.Error("the list goes on, want it to stop")
	}
}
