package worker

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTaskThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var task Task
		var ran []int
		thaw, full := make(chan struct{}), errors.New("disk full")
		began := time.Now()
		for i := range 3 {
			if err := task.Do(DiskWait, func() error { <-thaw; ran = append(ran, i); return full }); err != nil {
				t.Errorf("a slow function counts as failed: %v", err)
			}
		}
		if took := time.Since(began); took != DiskWait {
			t.Errorf("three calls waited %v, want %v", took, DiskWait)
		}
		if err := task.Wait(hangsAfter); err != ErrHangs || task.Err() != ErrHangs {
			t.Errorf("while it hangs: Wait %v, Err %v", err, task.Err())
		}
		close(thaw)
		if err := task.Wait(time.Second); err != full || !slices.Equal(ran, []int{0, 2}) {
			t.Errorf("after the thaw: %v, ran %v; want the first and the latest", err, ran)
		}
		if err := task.Do(DiskWait, func() error { return nil }); err != nil {
			t.Errorf("after a success: %v", err)
		}
	})
}
