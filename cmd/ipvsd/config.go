package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/advice"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/ldlog"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/ldirectord"
	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

func newConfigCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "config", Short: "Check or import a configuration, or print all settings"}
	var file string
	var other bool
	check := &cobra.Command{
		Use:   "check [-c FILE]",
		Short: "Check the configuration file; print every error with its line",
		Long: `Reads and validates the file, and prints every error as FILE:LINE: what is wrong.
It also checks that the key files and programs that it names exist on this
machine. Run as root, it does so with the privileges of ipvsd.service.
--other-machine skips this, to check a file for a different machine. If another
user can change the file, root drops its privileges and runs as that user.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f := readConfig(file)
			if f.otherMachine = other; !other {
				f.director = directorRights(cmd.Context())
			}
			cfg, err := e.load(f)
			if err == nil && cfg.Ldirectord != nil {
				warnings, problem := ldlog.Review(cfg, other)
				_, err = e.report(cfg, warnings, problem)
			}
			if err != nil {
				if file != config.DefaultFile && f.fitsOtherMachine() {
					fmt.Fprintln(e.stderr, "note: if the file is for a different machine, add --other-machine")
				}
				return err
			}
			if !other {
				for _, script := range doctor.StopScripts(cfg) {
					e.warn([]config.Warning{{File: file, Text: terminal.Clean(script.Object + ": " + script.Reason + "; " + script.Fix)}})
				}
			}
			reals := 0
			for _, v := range cfg.Virtuals {
				reals += len(v.Reals)
			}
			content := table.Count(len(cfg.Virtuals), "virtual service") + ", " + table.Count(reals, "real server")
			if len(cfg.Virtuals) == 0 && len(cfg.VIPs) > 0 {
				content = fmt.Sprintf("no virtual services, only VIPs: %d", len(cfg.VIPs))
			}
			fmt.Fprintf(e.stdout, "%s: fine: %s\n", file, content)
			if cfg.Note != nil {
				fmt.Fprintln(e.stdout, cfg.Note)
			}
			return nil
		},
	}
	fileFlag(check, &file)
	check.Flags().BoolVar(&other, "other-machine", false, "the file is for a different machine: don't look for key files and programs here")
	reference := &cobra.Command{
		Use:   "reference",
		Short: "Print every setting with its default and its meaning",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := e.stdout.Write(config.Reference())
			return err
		},
	}
	c.AddCommand(check, reference, newImportCommand(e))
	return c
}

func fileFlag(c *cobra.Command, file *string) {
	c.Flags().StringVarP(file, "config", "c", config.DefaultFile, "the configuration file: ipvsd's own, or ldirectord's FILE.cf")
	_ = c.MarkFlagFilename("config", "toml", "cf") // fails only if the flag does not exist
}

// configFile is a configuration file that was read. Nothing has been done with it yet.
type configFile struct {
	path   string
	text   []byte
	author *rights.Author // nil: this process keeps its rights
	err    error          // of reading

	otherMachine bool          // don't look for the keys and programs that it names
	director     config.Rights // with which to look for them; those of an ldirectord.cf run with the caller's
}

// readConfig reads the file that the caller of the command named, or the default one.
func readConfig(path string) configFile {
	return readConfigWith(path, path != config.DefaultFile, nil)
}

func readConfigWith(path string, pipe bool, namedBy safefile.Writers) configFile {
	text, author, err := rights.ReadAsAuthor(path, safefile.ReadOptions{Limit: config.MaxFile, Pipe: pipe}, namedBy...)
	if errors.Is(err, fs.ErrNotExist) {
		author = nil // of nothing
	}
	return configFile{path: path, text: text, author: author, err: err}
}

// rights returns the rights with which the files that it names are checked.
func (f configFile) rights(director config.Rights) config.Rights {
	if f.author != nil {
		director.Run, director.Fewer, director.WasRoot = nil, f.author.Limited(), true
	} else {
		director.Fewer = callerIsLimited()
	}
	return director
}

// runner returns what decides the rights of the file's checks. Call it before load.
func (f configFile) runner(socket string) *rights.Runner {
	r := rights.NewRunner(socket, f.author)
	r.Foreign = ldirectord.IsFile(f.path, f.text)
	return r
}

// load gives up root's rights for those of the author, and then validates the file.
func (f configFile) load() (*config.Config, []config.Warning, error) { return f.loadWith(f.parse) }

// loadWith is like load, with another parser.
func (f configFile) loadWith(parse func() (*config.Config, []config.Warning, error)) (*config.Config, []config.Warning, error) {
	if f.err != nil {
		return nil, nil, advice.Unreadable(f.path, f.err)
	}
	if err := f.author.Become(); err != nil {
		return nil, nil, err
	}
	return parse()
}

func (f configFile) parse() (*config.Config, []config.Warning, error) {
	switch {
	case ldirectord.IsFile(f.path, f.text):
		return ldirectord.Loader{StateDir: instanceStateDir(f.path), OtherMachine: f.otherMachine}.LoadText(f.path, f.text)
	case f.otherMachine:
		return config.ParseText(f.path, f.text)
	}
	return f.rights(f.director).LoadText(f.path, f.text)
}

// fitsOtherMachine reports whether the file passes "config check --other-machine".
func (f configFile) fitsOtherMachine() bool {
	f.otherMachine = true
	if os.Geteuid() != 0 {
		f.author = nil // root's rights can be given up only once
	}
	cfg, _, err := f.load()
	if err == nil && cfg.Ldirectord != nil {
		_, err = ldlog.Review(cfg, true)
	}
	return err == nil
}

// isLdirectordFile reports whether a director must read its file as ldirectord's.
func isLdirectordFile(path string) bool {
	f, _ := safefile.ReadFile(path, safefile.ReadOptions{Limit: 1 << 20, Head: true}) // the loader reports errors
	return ldirectord.IsFile(path, f.Data)
}

// load is like f.load, and reports as report does.
func (e *env) load(f configFile) (*config.Config, error) {
	denied := false
	f.director.OnDenied = func() { denied = true }
	cfg, warnings, err := f.load()
	problems, _ := errors.AsType[config.Errors](err)
	denied = denied || slices.ContainsFunc(problems, func(p config.Problem) bool { return p.Denied })
	if f.author.Limited() || f.author != nil && denied {
		e.noteRights(f.author.String())
	}
	return e.report(cfg, warnings, err)
}

func (e *env) noteRights(note string) {
	if note != "" {
		fmt.Fprintf(e.stderr, "note: %s\n", terminal.Clean(note))
	}
}

// report prints the warnings and errors of a configuration file. The returned error has no
// text, because everything is printed.
func (e *env) report(cfg *config.Config, warnings []config.Warning, err error) (*config.Config, error) {
	e.warn(warnings)
	if err != nil {
		fmt.Fprintf(e.stderr, "%v\n", err)
		return nil, &exitError{code: 1}
	}
	return cfg, nil
}

func (e *env) warn(warnings []config.Warning) {
	var marked config.Errors // which limits the number of lines
	for _, w := range warnings {
		w.Text = "warning: " + w.Text // to distinguish warnings from errors
		marked = append(marked, w)
	}
	if len(marked) > 0 {
		fmt.Fprintln(e.stderr, marked)
	}
}
