package demo

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// programPath finds a program, also in directories that are not in the PATH of an ordinary user.
func programPath(name string) (string, error) {
	for _, dir := range []string{"", "/usr/sbin", "/usr/local/sbin", "/sbin"} {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not installed", name)
}

// daemons are the programs of the packages that start a service when they are installed.
var daemons = map[string]string{"nginx-light": "nginx", "bird2": "bird"}

func isInstalled(debianPackage string) bool {
	_, err := programPath(daemons[debianPackage])
	return err == nil
}

// checkPackages returns an error with all packages that are missing, so that one installation is enough for both demos.
func checkPackages(scale bool, installed func(debianPackage string) bool) error {
	missing := slices.DeleteFunc([]string{"nginx-light", "bird2"}, installed)
	if len(missing) == 0 || missing[0] == "bird2" && !scale {
		return nil
	}
	text := "the demo needs more packages. On Debian and Ubuntu:\n" +
		"  sudo apt-get install --no-install-recommends " + strings.Join(missing, " ")
	if !scale && slices.Contains(missing, "bird2") {
		text += "   # bird2 only for --scale"
	}
	var services []string
	for _, p := range missing {
		services = append(services, daemons[p])
	}
	text += "\n  sudo systemctl disable --now " + strings.Join(services, " ") + "   # the demo starts its own"
	return errors.New(text)
}
