package lab

import "time"

// patience is long enough to tell what never happens from what happens late.
const patience = 30 * time.Second

// Eventually waits until ok is true. It asserts no time: use Within for a time that the manual promises.
func Eventually(t T, what string, ok func() bool) {
	t.Helper()
	await(t, patience, what, ok)
}

// Within fails the test unless ok is true within limit.
func Within(t T, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	if took := await(t, max(limit, patience), what, ok); took > limit {
		t.Fatalf("%s: after %v, want at most %v", what, took, limit)
	}
}

// await calls ok every 20 ms until it is true, and returns how long that took.
func await(t T, timeout time.Duration, what string, ok func() bool) time.Duration {
	t.Helper()
	start := time.Now()
	for !ok() {
		if time.Since(start) > timeout {
			t.Fatalf("timed out after %v waiting for: %s", timeout, what)
			return 0
		}
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(start)
}
