// Package quickstart makes programs start in half the time in the lab kernel. There, each page that a program touches for
// the first time costs 0.3 ms, and a Go program touches thousands while it starts. So it maps all of its code, and some
// memory, at once. That makes the code writable, so only tests import it, and ipvsd only with the build tag quickstart.
package quickstart

import (
	"syscall"
	"unsafe"
)

// The addresses of a Go program: first its code and constants, then its variables.
const firstCode = 4 << 20

var firstVariable = byte(1)

// Advice for madvise that is missing in package syscall.
const (
	populateRead  = 22
	populateWrite = 23
)

func init() {
	var heap byte // the first stack is at the beginning of the heap
	load(firstCode, uintptr(unsafe.Pointer(&firstVariable)), populateRead)
	load(uintptr(unsafe.Pointer(&heap)), uintptr(unsafe.Pointer(&heap))+2<<20, populateWrite)
}

// load loads the pages of a range, and changes their permissions: the lab kernel maps them only then.
func load(start, end, advice uintptr) {
	const page = 4096
	start &^= page - 1
	size := (end - start) &^ (page - 1)
	_, _, _ = syscall.RawSyscall(syscall.SYS_MADVISE, start, size, advice)
	_, _, _ = syscall.RawSyscall(syscall.SYS_MPROTECT, start, size, syscall.PROT_READ|syscall.PROT_WRITE|syscall.PROT_EXEC)
}
