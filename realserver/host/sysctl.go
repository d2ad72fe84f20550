// Package host reads and changes settings of Linux, for directors and real servers: sysctls, kernel modules (modprobe)
// and network interfaces, with their routes (iproute.go) and VRFs (vrf.go). network.go also decides which changes wake a
// director. Package director/kernel/sysctl decides which sysctls a director needs, and package realserver those of a real server.
//
// The packages below this one are shared, too: files (safefile), users' text (escape), IP packets (packet) and filters (tc).
package host

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// ProcSys is the folder of the kernel's settings. Tests use another one.
const ProcSys = "/proc/sys"

// hostProcSys is where a container gets the host's folder net. Runtimes make
// /proc/sys read-only, and allow no mount below it.
const hostProcSys = "/host/proc/sys"

var hostNetIsMounted = sync.OnceValue(func() bool { return isWritableProcfs(hostProcSys + "/net") })

func isWritableProcfs(path string) bool {
	var mount unix.Statfs_t
	if err := unix.Statfs(path, &mount); err != nil {
		return false
	}
	return mount.Type == unix.PROC_SUPER_MAGIC && mount.Flags&unix.ST_RDONLY == 0
}

// Sysctl is the path of a kernel setting below /proc/sys, such as
// net/ipv4/conf/eth0.100/arp_ignore. Slashes separate its parts, because
// interface names can contain dots.
type Sysctl string

// String returns the name in the notation of sysctl(8), with dots and slashes
// swapped: net.ipv4.conf.eth0/100.arp_ignore.
func (s Sysctl) String() string {
	return strings.Map(func(r rune) rune {
		switch r {
		case '/':
			return '.'
		case '.':
			return '/'
		}
		return r
	}, string(s))
}

// Path returns the file of the setting below procSys. For [ProcSys], network
// settings are below /host/proc/sys/net if that is a writable procfs. Both
// folders show the network namespace of the thread that opens the file.
func (s Sysctl) Path(procSys string) string {
	group, _, _ := strings.Cut(string(s), "/")
	if procSys == ProcSys && group == "net" && hostNetIsMounted() {
		procSys = hostProcSys
	}
	return filepath.Join(procSys, string(s))
}

// Get returns the value. One space separates multiple numbers; the kernel uses
// tabs.
func (s Sysctl) Get(procSys string) (string, error) {
	b, err := readSmallFile(s.Path(procSys))
	return strings.Join(strings.Fields(string(b)), " "), err
}

// readSmallFile is like os.ReadFile with fewer system calls and less garbage. A director reads many settings every 2 s.
func readSmallFile(path string) ([]byte, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return os.ReadFile(path) // for its error, or its retry
	}
	defer unix.Close(fd)
	b := make([]byte, 64)
	n, err := unix.Read(fd, b)
	if err != nil || n == len(b) {
		return os.ReadFile(path)
	}
	return b[:n], nil
}

// Set changes the value.
func (s Sysctl) Set(procSys, value string) error {
	return os.WriteFile(s.Path(procSys), []byte(value+"\n"), 0)
}

// CheckWritable returns why this process can't change the value, or nil.
// The error is [unix.EROFS] if the folder is mounted read-only, as in a container.
func (s Sysctl) CheckWritable(procSys string) error {
	path := s.Path(procSys)
	var mount unix.Statfs_t
	if unix.Statfs(path, &mount) == nil && mount.Flags&unix.ST_RDONLY != 0 {
		return unix.EROFS // open would tell a process without privileges only that it lacks them
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return file.Close()
}

// Sysctls returns the values of all settings that match one of the patterns of
// [filepath.Match]. It leaves out settings that can only be written. With an
// error, it returns the values that it could read.
func Sysctls(procSys string, patterns ...string) (map[Sysctl]string, error) {
	values := map[Sysctl]string{}
	var errs []error
	for _, pattern := range patterns {
		found, err := filepath.Glob(filepath.Join(procSys, pattern))
		errs = append(errs, err)
		for _, path := range found {
			s := Sysctl(strings.TrimPrefix(path, procSys+"/"))
			switch v, err := s.Get(procSys); {
			case err == nil:
				values[s] = v
			case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission): // the interface was removed meanwhile, or the setting is write-only
				errs = append(errs, err)
			}
		}
	}
	return values, errors.Join(errs...)
}

// SysctlsAtBoot returns the values that the sysctl.d folders below root leave after a boot, and the files that set them.
func SysctlsAtBoot(root string) (values, files map[Sysctl]string) {
	values, files = map[Sysctl]string{}, map[Sysctl]string{}
	setting := regexp.MustCompile(`(?m)^[ \t]*-?(\w+([./])[^\s=]+)[ \t]*=(.*)`)                           // the key, its first separator, and the value
	folders := []string{"/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d"} // Debian links sysctl.conf there
	for _, file := range ConfigFiles(root, ".conf", folders...) {
		data, _ := os.ReadFile(filepath.Join(root, file))
		for _, line := range setting.FindAllStringSubmatch(string(data), -1) {
			key := Sysctl(line[1])
			if line[2] == "." {
				key = Sysctl(key.String()) // swaps them back
			}
			values[key], files[key] = strings.TrimSpace(line[3]), file
		}
	}
	return values, files
}

// ConfigFiles lists the files in folders that systemd reads together, sorted by their names
// without the folder. A file hides those with the same name in later folders.
func ConfigFiles(root, ending string, folders ...string) []string {
	byName := map[string]string{}
	for _, folder := range slices.Backward(folders) {
		found, _ := filepath.Glob(filepath.Join(root, folder, "*"+ending))
		for _, name := range found {
			byName[filepath.Base(name)] = filepath.Join(folder, filepath.Base(name))
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b string) int { return strings.Compare(filepath.Base(a), filepath.Base(b)) })
}
