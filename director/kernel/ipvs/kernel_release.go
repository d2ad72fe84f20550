package ipvs

import (
	"fmt"
	"sync"

	"golang.org/x/sys/unix"
)

// slowReadd returns [table.Entry.SlowReadd] for this kernel. Linux 7.3 waits, and 6.12 doesn't.
var slowReadd = sync.OnceValue(func() bool {
	var uts unix.Utsname
	_ = unix.Uname(&uts) // an unknown release counts as an old one
	major := 0
	_, _ = fmt.Sscanf(unix.ByteSliceToString(uts.Release[:]), "%d.", &major)
	return major >= 7
})
