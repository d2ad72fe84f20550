// Package builds makes the binaries and Debian packages that tests need. It keeps them in bin/test, so that all suites
// share one build of each. Call it outside of the lab, where the Go tool is quick.
package builds

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// The versions of this tree's two packages.
const (
	Older = "0.0.1+git.20060102150405.abcdef0"
	Newer = "0.0.2"
)

// Released followed by a commit is the version of that release's package. It is lower than Older.
const Released = "0.0.0+"

// Deb returns the path of the package ipvsd in a folder that Packages has filled.
func Deb(dir, version string) string {
	return filepath.Join(dir, "ipvsd_"+version+"-1_"+runtime.GOARCH+".deb")
}

// Binary writes this tree's ipvsd, with these build tags, to a file.
func Binary(file, tags string) error {
	// The Go tool leaves a binary alone that is up to date.
	const script = `go build -trimpath -tags "$2" -o "$kept" ./cmd/ipvsd; cp "$kept" "$1"`
	return run("ipvsd-"+tags, script, file, tags)
}

// Packages writes the packages with these versions to a folder.
func Packages(dir string, versions ...string) error {
	for _, version := range versions {
		script := treePackages
		if commit, ok := strings.CutPrefix(version, Released); ok {
			if commit != Previous() {
				return fmt.Errorf("build %s: tests build only the previous release", version)
			}
			script = releasePackages
		}
		const settings = `export GO=go VERSION=$2 LDFLAGS="-s -w -X main.version=$2"`
		if err := run(version, settings+script+`cp "$kept"/*.deb "$1"`, dir, version, runtime.GOARCH); err != nil {
			return err
		}
	}
	return nil
}

// treePackages builds again when the commit, any file or the Go tool has changed.
const treePackages = `
sum=$({
	go version
	git rev-parse HEAD
	git diff --binary --no-ext-diff HEAD
	git ls-files -z --others --exclude-standard | xargs -0r sha256sum
} | sha256sum)
if ! grep -sqxF "$sum" "$kept/done"; then
	rm -rf "$kept"
	deploy/package "$kept" "$3"
	echo "$sum" >"$kept/done"
fi
`

const releasePackages = `
if [ ! -e "$kept/done" ]; then
	source=$(mktemp -d)
	trap 'rm -rf "$source"' EXIT
	git archive "${VERSION#*+}" | tar -xC "$source" || { echo "git fetch --unshallow gets the releases"; exit 1; }
	# With today's tools, nfpm is compiled only once.
	find "$source" -maxdepth 2 -name tools -exec cp test/tools/go.mod test/tools/go.sum {} \;
	"$source/deploy/package" "$kept" "$3"
	touch "$kept/done"
fi
`

// run runs a script in the project's root. $kept is the path of name in bin/test, which no other process uses meanwhile.
func run(name, script string, args ...string) error {
	module, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return fmt.Errorf("find go.mod: %v", err)
	}
	root := filepath.Dir(string(bytes.TrimSpace(module)))
	kept := filepath.Join(root, "bin", "test", name)
	if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
		return err
	}
	lock, err := os.Create(kept + ".lock")
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %v", lock.Name(), err)
	}
	cmd := exec.Command("bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "kept="+kept)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %v\n%s", name, err, out)
	}
	return nil
}
