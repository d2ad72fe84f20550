package releases

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/stored"
)

// storedRoot has the directors' folders. It is the same in each run, because stored files contain paths.
const storedRoot = "/run/stored"

// pairStep is a part of a test. release is a commit.
type pairStep func(c *farm.Cluster, release string)

// withPrevious runs write and then open, for the previous release.
func withPrevious(t *testing.T, write, open pairStep) {
	c := newPair(t)
	write(c, previous)
	open(c, previous)
}

// withStored runs open for the release first and each later one. The directors of its pair don't run yet. They have the
// files that the release left in write, and the clock shows the time of that moment. write runs only with -store.
func withStored(t *testing.T, first string, write, open pairStep) {
	for _, version := range builds.Versions(first) {
		archive := filepath.Join(version, t.Name()+".txt")
		t.Run(version, func(t *testing.T) {
			c := newStoredPair(t)
			if *stored.Writing {
				write(c, builds.Commit(version))
				stored.Save(t, archive, storedRoot, stopRelease(c, builds.Commit(version))...)
				return
			}
			saved := unix.NsecToTimespec(stored.Restore(t, archive, storedRoot).UnixNano())
			if err := unix.ClockSettime(unix.CLOCK_REALTIME, &saved); err != nil {
				t.Fatal(err)
			}
			open(c, builds.Commit(version))
		})
	}
}

func newStoredPair(t *testing.T) *farm.Cluster {
	t.Cleanup(func() { _ = os.RemoveAll(storedRoot) })
	c := newPair(t)
	for _, d := range c.Directors {
		d.Dir = filepath.Join(storedRoot, d.Name)
		if err := os.MkdirAll(d.Dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	key := farm.ReadFile(t, c.Key)
	c.Key = filepath.Join(storedRoot, "cluster.key")
	farm.WriteFile(t, c.Key, key, 0o600)
	return c
}

// stopRelease stops the directors that run a release, as an upgrade does. It returns the names of all that have run it.
func stopRelease(c *farm.Cluster, release string) (names []string) {
	for _, d := range c.Directors {
		if filepath.Base(d.Binary) != release {
			continue
		}
		if d.Running() {
			d.StopWith(syscall.SIGUSR2, stopLimit)
		}
		names = append(names, d.Name)
	}
	return names
}
