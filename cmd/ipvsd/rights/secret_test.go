package rights

import (
	"sync"
	"sync/atomic"
	"testing"
)

func TestCreateSecretOnce(t *testing.T) {
	path := t.TempDir() + "/key"
	var created atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if CreateSecret(path, "secret") == nil {
				created.Add(1)
			}
		})
	}
	all.Wait()
	if n := created.Load(); n != 1 {
		t.Errorf("the file was written %d times", n)
	}
}
