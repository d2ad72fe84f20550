package reconcile

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestRecordOfLaterVersion: a virtual service that only a later version knows
// doesn't make this one forget the others.
func TestRecordOfLaterVersion(t *testing.T) {
	dir := t.TempDir()
	rc := &Reconciler{}
	rc.LoadOwned(dir)
	known := table.ByMark(table.IPv4, 7)
	later := known
	later.Protocol = 251
	rc.saveOwned(map[table.ServiceKey]bool{known: true, later: true})
	if err := rc.disk.Wait(time.Minute); err != nil {
		t.Fatal(err)
	}
	owned, unknown, err := ReadOwned(dir)
	if err != nil || len(owned) != 1 || !owned[known] || unknown != 1 {
		t.Errorf("%v, %d unknown, %v; want only %v", owned, unknown, err, known)
	}
	if err := os.WriteFile(filepath.Join(dir, "services.json"), []byte(`{"services": ["all"], "more": 1}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if owned, unknown, err := ReadOwned(dir); err != nil || len(owned) != 0 || unknown != 1 {
		t.Errorf("%v, %d unknown, %v", owned, unknown, err)
	}
}

// TestRecordNotWritten: a virtual service is ours even while the disk is full, and
// is written later.
func TestRecordNotWritten(t *testing.T) {
	dir := t.TempDir()
	rc := &Reconciler{}
	rc.LoadOwned(dir)
	if err := os.Mkdir(filepath.Join(dir, "services.json"), 0o700); err != nil { // a file can't replace it
		t.Fatal(err)
	}
	key := table.ByMark(table.IPv4, 7)
	keys := map[table.ServiceKey]bool{key: true}
	for range 2 {
		rc.saveOwned(keys)
		if err := rc.disk.Wait(time.Minute); err == nil || !rc.owns(key) {
			t.Errorf("not written: %v, ours %v", err, rc.owns(key))
		}
	}
	if err := os.Remove(filepath.Join(dir, "services.json")); err != nil {
		t.Fatal(err)
	}
	state.Retry(dir)
	if err := rc.disk.Wait(time.Minute); err != nil {
		t.Error(err)
	}
	if owned, _, err := ReadOwned(dir); err != nil || !owned[key] {
		t.Errorf("written later: %v, %v", owned, err)
	}
}

// `ipvsd clean` runs as root when the package is removed, and must not wait at a
// named pipe that the director's user put into its state directory.
func TestRecordIsNamedPipe(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mkfifo(filepath.Join(dir, "services.json"), 0o644); err != nil {
		t.Fatal(err)
	}
	if owned, _, err := ReadOwned(dir); err == nil {
		t.Errorf("read %v", owned)
	}
}
