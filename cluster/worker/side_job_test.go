package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSideJobStartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		ReportCrashesTo(slog.New(slog.NewTextHandler(&log, nil)))
		began := time.Now()
		var starts []time.Duration
		var previous context.Context
		err := SideJob("doctor").Run(t.Context(), func(ctx context.Context) error {
			if previous != nil && previous.Err() == nil {
				t.Error("the context of the crashed call has not ended")
			}
			previous = ctx
			if starts = append(starts, time.Since(began)); len(starts) < 8 {
				panic("planted")
			}
			return io.EOF
		})
		if !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want the loop's error", err)
		}
		if got, want := fmt.Sprint(starts), "[0s 1s 3s 7s 15s 31s 1m1s 1m31s]"; got != want {
			t.Errorf("starts at %s, want %s", got, want)
		}
		if got := strings.Count(log.String(), "TestSideJobStartsAgain.func1.1("); got != 2 {
			t.Errorf("got %d stacks, want 2, a minute apart:\n%s", got, &log)
		}
		want := []Crash{{Job: "doctor", Reason: "planted", Since: began, latest: began.Add(61 * time.Second)}}
		if got := Crashes(); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		time.Sleep(time.Minute)
		if got := Crashes(); got != nil {
			t.Errorf("90 s after the last panic: got %v, want none", got)
		}
	})
}

// A stop during the pause doesn't wait, and still lets a queue run its last hooks.
func TestSideJobStopsInItsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ReportCrashesTo(slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		began := time.Now()
		var starts []time.Duration
		err := SideJob("hooks").Run(ctx, func(context.Context) error {
			starts = append(starts, time.Since(began))
			panic("planted")
		})
		if err != nil {
			t.Errorf("got %v, want no error", err)
		}
		if got, want := fmt.Sprint(starts), "[0s 1ms]"; got != want {
			t.Errorf("starts at %s, want %s", got, want)
		}
	})
}
