package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/keepalived"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// keepalivedFacts say whether keepalived writes the IPVS table. Without a virtual_server, it only moves addresses.
type keepalivedFacts struct {
	Balancing []int  // the processes that have a virtual_server
	Unread    string // why that is unknown for a process
}

func (s Sources) keepalived(processes []Process) (facts keepalivedFacts) {
	for _, p := range processes {
		if p.Name != "keepalived" {
			continue
		}
		file, onlyVRRP := keepalivedOptions(p.Args)
		if onlyVRRP {
			continue
		}
		if found, err := s.hasVirtualServer(p.PID, file); found {
			facts.Balancing = append(facts.Balancing, p.PID)
		} else if err != nil {
			facts.Unread = withPermissionHint(err).Error()
		}
	}
	return facts
}

// keepalivedOptions reads its command line, in which short options may be joined, as in -nPf FILE.
func keepalivedOptions(args []string) (file string, onlyVRRP bool) {
	const switches = `-[PCBlDVInRdXxm]*`
	file = "/etc/keepalived/keepalived.conf"
	useFile := regexp.MustCompile(`\n(?:--use-file=?|` + switches + `f)\n?(.+)`)
	if m := useFile.FindStringSubmatch(strings.Join(args, "\n")); m != nil {
		file = m[1]
	}
	return file, slices.ContainsFunc(args, regexp.MustCompile(`^--vrrp$|^`+switches+`P`).MatchString)
}

// hasVirtualServer searches the files of a process. The error is that of the first one that it can't read.
func (s Sources) hasVirtualServer(pid int, file string) (bool, error) {
	files, file, err := s.filesOf(pid, file)
	if err != nil {
		return false, err
	}
	data, err := files.read(file)
	if err != nil {
		return false, err
	}
	found := keepalived.HasVirtualServer(convert.File{Name: file, Data: data}, convert.Options{Read: files.read, Glob: files.glob})
	return found, files.err
}

// filesOf returns the files of a process, and the absolute path of one that it names.
func (s Sources) filesOf(pid int, file string) (*processFiles, string, error) {
	process, err := os.Stat(s.of(pid, "."))
	if err != nil {
		return nil, "", err
	}
	if user, _ := safefile.Owner(process); user != 0 && user != os.Geteuid() { // any user can give a process this name
		return nil, "", fmt.Errorf("it runs as user ID %d, whose files the doctor doesn't read", user)
	}
	if !filepath.IsAbs(file) {
		dir, err := os.Readlink(s.of(pid, "cwd"))
		if err != nil {
			return nil, "", err
		}
		file = filepath.Join(dir, file)
	}
	files := &processFiles{root: s.of(pid, "root")}
	if _, err := os.Stat(files.root); err != nil { // only root may look into a container
		files.root = ""
	}
	return files, file, nil
}

// processFiles reads files as another process sees them, and keeps the first error.
type processFiles struct {
	root string
	err  error
}

// read can't use safefile.ReadFile, which would resolve the link to the root in this process's mount namespace.
func (p *processFiles) read(name string) (data []byte, err error) {
	if info, statErr := os.Stat(p.root + name); statErr == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s %w", name, safefile.ErrNotRegular)
	} else {
		data, err = os.ReadFile(p.root + name)
	}
	p.err = cmp.Or(p.err, err)
	return data, err
}

func (p *processFiles) glob(pattern string) ([]string, error) {
	if _, err := os.ReadDir(p.root + filepath.Dir(pattern)); errors.Is(err, fs.ErrPermission) { // Glob ignores it
		p.err = cmp.Or(p.err, err)
	}
	names, err := filepath.Glob(p.root + pattern)
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, p.root)
	}
	return names, err
}
