// Package initfile owns `ipvsd init`: its questions, the first configuration file and cluster key, and the steps that it
// prints. It starts nothing and never overwrites a file.
package initfile

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/ldirectord"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// Options are the flags and streams of `ipvsd init`.
type Options struct {
	Output string              // the file to write
	Flags  map[string][]string // the values of "vip", "real" and "join"

	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Warn           func([]config.Warning) // prints the warnings of the new file
}

// Run asks for what the flags don't say, writes the files, and prints the next steps.
func Run(ctx context.Context, o Options) error {
	machine, err := vip.Read()
	if err != nil {
		return fmt.Errorf("read this machine's interfaces: %w", err)
	}
	f := &farm{machine: machine}
	if f.paths, err = choosePaths(o.Output, config.DefaultFile); err != nil {
		return err
	}
	if err := o.interview(ctx, f); err != nil {
		return fmt.Errorf("%w; nothing was written", err)
	}
	cfg, err := o.writeFarm(f)
	if err != nil {
		return fmt.Errorf("%w; nothing was written", err)
	}
	return f.printSteps(o.Stdout, lookAround(cfg))
}

// farmPaths says where the files go.
type farmPaths struct {
	file, key string
	service   string // the file that ipvsd.service reads
}

// serviceKey returns the key that a file without key_file means.
func (p farmPaths) serviceKey() string { return filepath.Join(filepath.Dir(p.service), "cluster.key") }

// forService reports whether ipvsd.service can run the file, or a copy of it.
func (p farmPaths) forService() bool { return p.key == p.serviceKey() }

// choosePaths returns the paths. It also checks that the file can be written, before init asks its questions.
func choosePaths(output, service string) (farmPaths, error) {
	file, err := filepath.Abs(output)
	if err != nil {
		return farmPaths{}, err
	}
	p, dir := farmPaths{file: file, service: service}, filepath.Dir(file)
	if p.key = p.serviceKey(); file != service && unix.Access(filepath.Dir(service), unix.W_OK) != nil {
		p.key = filepath.Join(dir, filepath.Base(p.key))
	}
	info, _ := os.Lstat(file)
	closed := unix.Access(dir, unix.W_OK)
	if file == service && errors.Is(closed, fs.ErrNotExist) { // without the package
		closed = unix.Access(filepath.Dir(dir), unix.W_OK)
	}
	switch {
	case output == "" || output == "-" || strings.HasSuffix(output, "/") || info != nil && info.IsDir(),
		filepath.Base(file) == filepath.Base(p.key), ldirectord.IsFile(file, nil), strings.ContainsFunc(file, escape.IsControl):
		return p, fmt.Errorf("-o %q can't be the configuration file; name a new file, such as ipvsd.toml", output)
	case info != nil:
		return p, existsError(file)
	case errors.Is(closed, fs.ErrPermission):
		return p, fmt.Errorf("no permission to write to %s; run as root, or name a different file with -o", dir)
	case closed != nil:
		return p, fmt.Errorf("can't write to %s: %w", dir, closed)
	}
	return p, nil
}

func existsError(file string) error {
	return fmt.Errorf("%s exists, and init never overwrites a file; edit it, move it away, or name a different file with -o", file)
}

// interview fills in the farm from the flags, and from answers where a needed flag is missing.
func (o Options) interview(ctx context.Context, f *farm) error {
	asking := o.Flags["vip"] == nil || o.Flags["real"] == nil
	if asking {
		fmt.Fprintf(o.Stderr, "This writes %s. Ctrl-C ends without writing.\n", f.paths.file)
		fmt.Fprintf(o.Stderr, "This machine has %s.\n", terminal.Clean(f.ownAddresses()))
	}
	answers := bufio.NewScanner(o.Stdin)
	_, echoed := terminal.File(o.Stdin)
	for _, q := range []struct {
		flag, text string
		set        func(list []string) (warnings []string, err error)
	}{
		{"vip", "Which address and port do clients connect to? " + f.vipAdvice(), f.setServices},
		{"real", "Which addresses do the real servers (your web servers) have?\nEach may have a name, as in web1=ADDRESS.", f.setReals},
		{"join", "Which address does the second director have? Press Enter if there is none.", f.setDirectors},
	} {
		var warnings []string
		var err error
		if given := o.Flags[q.flag]; given != nil || !asking {
			if warnings, err = q.set(splitList(strings.Join(given, ","))); err != nil {
				return fmt.Errorf("--%s: %w", q.flag, err)
			}
		} else {
			fmt.Fprintf(o.Stderr, "\n%s\n", q.text)
			for {
				line, err := o.prompt(ctx, answers, echoed)
				if err != nil {
					return fmt.Errorf("no answer for --%s: %w", q.flag, err)
				}
				if warnings, err = q.set(splitList(line)); err == nil {
					break
				}
				fmt.Fprintln(o.Stderr, err)
			}
		}
		for _, w := range warnings {
			fmt.Fprintln(o.Stderr, "warning:", terminal.Clean(w))
		}
	}
	if asking {
		fmt.Fprintln(o.Stderr)
	}
	return context.Cause(ctx)
}

// prompt reads a line. After an error, answers must not be used again.
func (o Options) prompt(ctx context.Context, answers *bufio.Scanner, echoed bool) (line string, err error) {
	fmt.Fprint(o.Stderr, "> ")
	read := make(chan bool, 1)
	go func() { read <- answers.Scan() }() // a read of a terminal can't be canceled; it ends with the process
	select {
	case <-ctx.Done():
		err = errors.New("interrupted")
	case ok := <-read:
		if line = answers.Text(); !ok {
			err = cmp.Or(answers.Err(), errors.New("the input has ended"))
		}
	}
	if err != nil || !echoed {
		fmt.Fprintln(o.Stderr, escape.Excerpt(terminal.Clean(strings.TrimSpace(line))))
	}
	return line, err
}

// writeFarm creates the file and, if a cluster has none yet, the key. It creates both or neither.
func (o Options) writeFarm(f *farm) (cfg *config.Config, err error) {
	var wrote string
	if len(f.directors) > 0 {
		switch failed := rights.CreateSecret(f.paths.key, gossip.GenerateKey()); {
		case failed == nil:
			wrote = "wrote " + f.paths.key + "\n"
			defer func() {
				if err != nil {
					err = errors.Join(err, os.Remove(f.paths.key))
				}
			}()
		case !errors.Is(failed, fs.ErrExist):
			return nil, failed
		default:
			if _, _, err := gossip.ReadKeyFile(f.paths.key); err != nil {
				return nil, err
			}
			wrote = "kept " + f.paths.key + ", which already existed\n"
		}
	}
	text, load := f.text(), config.Rights{}.LoadText
	if f.elsewhere {
		load = config.ParseText
	}
	cfg, warnings, err := load(f.paths.file, text)
	if problems, ok := errors.AsType[config.Errors](err); ok {
		return nil, fmt.Errorf("a director would refuse the file: %s", problems[0].Text)
	}
	uid, gid := -1, -1
	if f.paths.file == f.paths.service { // the director writes it for "ipvsd apply --all" and for a rollback
		uid, gid = rights.DirectorOwner()
	}
	mode := fs.FileMode(0o640) // URLs and headers that are added later may have secrets
	if os.Geteuid() != 0 {
		mode = 0o600 // all users may share this user's group
	}
	if err = safefile.CreateFileAs(f.paths.file, text, mode, uid, gid); errors.Is(err, fs.ErrExist) {
		return nil, existsError(f.paths.file)
	} else if err != nil {
		return nil, err
	}
	fmt.Fprintf(o.Stdout, "wrote %s\n%s", f.paths.file, wrote)
	o.Warn(warnings)
	return cfg, nil
}
