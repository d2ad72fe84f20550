package orchestrator

import (
	"syscall"
	"testing"
)

func TestMain(m *testing.M) {
	syscall.Umask(0o022) // with the 002 of many users, the files in t.TempDir would not be trusted
	m.Run()
}
