// Package instance names and finds the daemons of the command ldirectord: ours, and those of the original Perl
// program. An instance is one configuration file. It has pid files as the original has, and a lock, a control socket
// and a state directory of its own.
package instance

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Actions are the actions of the command.
var Actions = []string{"start", "stop", "restart", "try-restart", "reload", "force-reload", "status"}

// Program is the name of the command and of its daemon.
const Program = "ldirectord"

// The directories are not below those of ipvsd.service: the user ipvsd owns those, and systemd removes /run/ipvsd.
const (
	runDir   = "/run/ipvsd-ldirectord"
	stateDir = "/var/lib/ipvsd-ldirectord"

	configDir   = "/etc/ha.d"
	defaultFile = "ldirectord.cf"
)

// Instance is the configuration file that a command line names.
type Instance struct {
	File  string // as the caller wrote it, or the default
	Name  string // in the name of the pid file, and in the log
	Path  string // where File was found; File itself if it is missing
	Abs   string // Path from the root directory
	Found bool
}

// New searches for the file of a command line; "" means that it names none.
func New(file string) Instance {
	i := Instance{File: cmp.Or(file, defaultFile), Name: nameOf(file)}
	i.Path, i.Found = locate("", i.File)
	i.Abs, _ = filepath.Abs(i.Path) // without a working directory, no relative file was found
	return i
}

// OfFile returns the instances that may have run the file at a path. A daemon may know it by a link in one of the usual places.
func OfFile(path string) (list []Instance) {
	target, _ := filepath.EvalSymlinks(path) // "" is no file
	paths := []string{path, target, "/etc/" + defaultFile}
	for _, pattern := range []string{configDir + "/*", configDir + "/conf/*"} {
		found, _ := filepath.Glob(pattern) // the pattern is valid
		paths = append(paths, found...)
	}
	for _, other := range paths {
		abs, _ := filepath.Abs(other) // without a working directory, no relative file is found
		if SameFile(path, other) && !slices.ContainsFunc(list, func(i Instance) bool { return i.Abs == abs }) {
			list = append(list, Instance{File: other, Name: nameOf(other), Path: other, Abs: abs, Found: true})
		}
	}
	return list
}

func nameOf(file string) string { return filepath.Base(cmp.Or(file, Program)) }

// locate searches for a file as a process with the given root directory does.
func locate(root, file string) (path string, found bool) {
	for _, path := range []string{configDir + "/" + file, configDir + "/conf/" + file, file} {
		if info, err := os.Stat(root + path); err == nil && info.Mode().IsRegular() {
			return path, true
		}
	}
	return file, false
}

// id returns a name for the file at an absolute path that is unique and short enough for a socket.
func id(path string) string {
	const most = 48
	dir, name := filepath.Split(path)
	if dir == configDir+"/" && len(name) <= most {
		return name
	}
	sum := sha256.Sum256([]byte(path))
	return fmt.Sprintf("%s-%x", strings.ToValidUTF8(name[:min(len(name), most)], ""), sum[:4])
}

// Socket returns the path of the control socket.
func (i Instance) Socket() string { return filepath.Join(runDir, id(i.Abs)+".sock") }

// StateDir returns the state directory.
func (i Instance) StateDir() string { return filepath.Join(stateDir, id(i.Abs)) }

// Sockets returns the control sockets of all instances, including those that killed daemons left.
func Sockets() []string {
	list, _ := filepath.Glob(runDir + "/*.sock") // the pattern is valid
	return list
}

// StateDirs returns the state directories of all instances that have ever run.
func StateDirs() []string {
	list, _ := filepath.Glob(stateDir + "/*") // the pattern is valid
	return list
}

// names returns the names by which callers know the instance. The default file has two.
func (i Instance) names() []string {
	names := []string{i.Name}
	if byDefault := New(""); byDefault.Found && SameFile(byDefault.Abs, i.Abs) {
		names = append(names, Program, defaultFile)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// SameFile reports whether two paths lead to the same file.
func SameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}
