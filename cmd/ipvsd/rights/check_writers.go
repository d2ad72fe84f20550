package rights

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// Checks is a set of checks, with only the fields about programs and secrets.
type Checks map[checker.Spec]bool

// ChecksOf returns the checks of virtual services.
func ChecksOf(virtuals ...config.Virtual) Checks {
	specs := Checks{}
	for _, v := range virtuals {
		for _, s := range v.CheckSpecs() {
			specs.Add(s)
		}
	}
	return specs
}

// Add adds a check.
func (specs Checks) Add(s checker.Spec) { specs[filesOf(s)] = true }

// Usable returns an error if this process can't use a program or a secret.
func (specs Checks) Usable() error {
	for s := range specs {
		if problems := s.ValidateFiles(); len(problems) > 0 {
			return fmt.Errorf("%s: %s", problems[0].Field, problems[0].Text)
		}
	}
	return nil
}

func (specs Checks) haveProgram() bool {
	for s := range specs {
		if s.Command != "" {
			return true
		}
	}
	return false
}

func filesOf(s checker.Spec) checker.Spec {
	return checker.Spec{
		Command: s.Command, PasswordFile: s.PasswordFile, SecretFile: s.SecretFile, ClientCert: s.ClientCert, ClientKey: s.ClientKey,
		Password: s.Password, Secret: s.Secret, CAFile: s.CAFile,
	}
}

// Writers returns who can change a program of the checks, or put a link in the place of a secret.
func (specs Checks) Writers() (writers safefile.Writers) {
	for s := range specs {
		writers = append(writers, writersOfCommand(s.Command)...)
		for _, secret := range []string{s.PasswordFile, s.SecretFile, s.ClientKey} {
			// Write access to a secret file is harmless. Write access to its directory is not: the file could become a link
			// to another secret.
			file, _ := filepath.EvalSymlinks(secret)
			fixed := len(safefile.WritersOf(filepath.Dir(file))) == 0
			writers = append(writers, slices.DeleteFunc(safefile.WritersOf(secret), func(w safefile.Writer) bool { return fixed && w.Path == file })...)
		}
	}
	return writers
}

// writersOfCommand returns who can change the program, or a path in its arguments: it may be a shell or an interpreter.
func writersOfCommand(command string) safefile.Writers {
	program, args, _ := strings.Cut(command, "\x00")
	if path, err := exec.LookPath(program); err == nil {
		program = path
	}
	writers := safefile.WritersOf(program)
	words := strings.FieldsFunc(args, func(r rune) bool { return strings.ContainsRune("\x00 \t\n\"'`;&|()", r) })
	for _, path := range slices.Concat(strings.Split(args, "\x00"), words) {
		if !filepath.IsAbs(path) {
			continue
		}
		found := safefile.WritersOf(path)
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // such as a flag in /tmp, which is no script
			found = found.Except(safefile.Writers{{Kind: safefile.Anyone}})
		}
		writers = append(writers, found...)
	}
	return writers
}
