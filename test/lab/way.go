package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// way is how the lab is made.
type way string

const (
	uml    way = "uml"    // user-mode-linux
	direct way = "direct" // fresh namespaces on this machine's kernel, only for contained jobs
	guest  way = "guest"  // the same for any job, because this is a virtual machine that is thrown away
)

const umlPackage = "user-mode-linux"

var umlBinaries = []string{"/usr/bin/linux.uml", "/usr/bin/linux"}

const umlModules = "/usr/lib/uml/modules"

// umlBinary returns the path of the lab kernel, or "" if it is not installed.
func umlBinary() string {
	for _, b := range umlBinaries {
		if fileExists(b) && fileExists(umlModules) {
			return b
		}
	}
	return ""
}

// chooseWay prefers user-mode-linux, which needs no rights and changes nothing.
func chooseWay() (way, error) {
	switch w := way(os.Getenv(envWay)); {
	case w == uml || w == direct || w == guest:
		return w, nil
	case w != "":
		return "", fmt.Errorf("%s=%s: want uml, direct or guest", envWay, w)
	case umlBinary() != "":
		return uml, nil
	}
	return direct, nil
}

// PreferThisKernel chooses this machine's kernel if this is root and a lab works there, unless the user has chosen a way.
// It is faster than user-mode-linux, and needs no compiler.
func PreferThisKernel(ctx context.Context) {
	if os.Getenv(envWay) != "" || os.Geteuid() != 0 {
		return
	}
	_ = os.Setenv(envWay, string(direct))
	if CheckKernel(ctx, io.Discard) != nil {
		_ = os.Unsetenv(envWay)
	}
}

// HasOwnKernel reports whether jobs run in user-mode-linux.
func HasOwnKernel() bool {
	way, _ := chooseWay() // Exec reports the error
	return way == uml
}

var errNotContained = errors.New("this could change the machine, so it needs a kernel of its own: Debian's package " + umlPackage)

const directNotice = `The lab runs without user-mode-linux, in namespaces of this machine's kernel.
That needs root or sudo, and the module ip_vs. Loaded modules stay loaded.
`

const noWayAdvice = `Provide one of these:
  - a kernel of its own, which needs no root; Debian has it for amd64:
      sudo apt-get install user-mode-linux
  - root or sudo outside of a container, and this kernel's module ip_vs:
      sudo apt-get install kmod linux-modules-$(uname -r)   # Ubuntu
      sudo apt-get install kmod linux-image-$(uname -r)     # Debian`

// CheckKernel prints a notice if contained jobs will use this machine's kernel, and tries it. The error says what to install.
func CheckKernel(ctx context.Context, notices io.Writer) error {
	way, err := chooseWay()
	if way != direct {
		return err
	}
	fmt.Fprint(notices, directNotice)
	var problems bytes.Buffer
	status, err := Exec(ctx, Job{Argv: []string{"true"}, Dir: "/", Contained: true, Stderr: &problems})
	if status == 0 || ctx.Err() != nil {
		return err
	}
	cause := strings.TrimPrefix(strings.TrimSpace(problems.String()), "lab: ")
	if err != nil {
		cause = err.Error()
	}
	return fmt.Errorf("found no kernel with IPVS: %s\n%s", cause, noWayAdvice)
}

// loadIPVS loads the module as a director does, because the size of its hash table can't be changed afterwards.
func loadIPVS(ctx context.Context) error {
	if fileExists("/proc/net/ip_vs") {
		return nil
	}
	return host.LoadModule(ctx, "ip_vs")
}
