package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"slices"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/ldirectord"
	"github.com/ipvsd/ipvsd/director/shadow"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// shadowFile is the file of a shadow: one of ipvsd, ldirectord or keepalived. At the start, root gives up its rights for
// all who can decide what the checks run or read. A reload refuses a file that adds another one.
type shadowFile struct {
	path    string
	asRoot  bool             // the shadow was started by root
	writers safefile.Writers // at the start
	runner  rights.Runner
	note    string // whose rights root has taken
}

func (s *shadowFile) read() configFile { return readConfigWith(s.path, false, nil) }

func (s *shadowFile) load(ctx context.Context) (*config.Config, []config.Warning, error) {
	s.asRoot = os.Geteuid() == 0
	f := s.read()
	if f.author != nil {
		f.author.Network = true
		s.note = f.author.String()
	}
	return f.loadWith(func() (cfg *config.Config, warnings []config.Warning, err error) {
		cfg, s.writers, warnings, err = s.parse(ctx, f.text)
		if err == nil {
			err = s.giveUpRoot(ctx, cfg)
		}
		return cfg, warnings, err
	})
}

func (s *shadowFile) giveUpRoot(ctx context.Context, cfg *config.Config) error {
	note, err := s.runner.Become(ctx, rights.ChecksOf(cfg.Virtuals...), rights.Options{Writers: s.writers, Network: true})
	s.note = cmp.Or(note, s.note)
	return err
}

func (s *shadowFile) reload(ctx context.Context) (*config.Config, []config.Warning, error) {
	f := s.read()
	if errors.Is(f.err, fs.ErrPermission) && s.note != "" {
		return nil, nil, fmt.Errorf("%s: the shadow runs as the user %d, who can't read it; restart the shadow", s.path, os.Geteuid())
	}
	if err := s.refuseOthers(safefile.WritersOf(s.path)); err != nil && f.author != nil { // the load would give up root's rights
		return nil, nil, err
	}
	return f.loadWith(func() (*config.Config, []config.Warning, error) {
		cfg, writers, warnings, err := s.parse(ctx, f.text)
		if err = cmp.Or(err, s.refuseOthers(writers)); err == nil {
			err = s.giveUpRoot(ctx, cfg) // the file may bring the first program
		}
		return cfg, warnings, err
	})
}

func (s *shadowFile) refuseOthers(writers safefile.Writers) error {
	if others := writers.Except(s.writers); s.asRoot && len(others) > 0 {
		return fmt.Errorf("%s, which was not so at the start; restart the shadow, so that it drops its privileges", others[0])
	}
	return nil
}

// parse also returns who can decide what the checks run or read.
func (s *shadowFile) parse(ctx context.Context, text []byte) (
	cfg *config.Config, writers safefile.Writers, warnings []config.Warning, err error,
) {
	s.runner.Foreign = true
	switch file := (convert.File{Name: s.path, Data: text}); {
	case ldirectord.IsFile(s.path, text):
		cfg, warnings, err = shadow.LoadLdirectord(s.path, text)
	case convert.Detect(file) == convert.Keepalived:
		cfg, writers, warnings, err = s.parseKeepalived(ctx, file)
	default:
		s.runner.Foreign = false
		// What is missing on this machine needs no cure yet if it is the cluster key or a hook, and else shows as a difference.
		cfg, warnings, err = config.ParseText(s.path, text)
	}
	if err != nil {
		return nil, nil, warnings, err
	}
	if cfg, err = shadow.Harmless(cfg); err != nil {
		return nil, nil, warnings, fmt.Errorf("%s: %w", s.path, err)
	}
	return cfg, slices.Concat(safefile.WritersOf(s.path), writers, rights.ChecksOf(cfg.Virtuals...).Writers()), warnings, nil
}

// parseKeepalived imports a file in memory. What the import drops becomes a warning. The writers are those of included
// files, and the users as whom keepalived runs checks.
func (s *shadowFile) parseKeepalived(ctx context.Context, file convert.File) (*config.Config, safefile.Writers, []config.Warning, error) {
	var writers safefile.Writers
	opts := convert.Lookups(ctx)
	opts.Read = func(path string) ([]byte, error) {
		f := readConfigWith(path, false, writers)
		if f.err == nil {
			writers = append(writers, safefile.WritersOf(path)...)
		}
		return f.text, f.err
	}
	result := importers[convert.Keepalived]([]convert.File{file}, opts)
	var warnings []config.Warning
	for _, n := range result.Notes {
		if n.Dropped && n.Text != convert.NeedsRoot { // which is about a real director
			warnings = append(warnings, config.Warning{File: n.File, Line: n.Line, Text: escape.Message(n.Text)})
		}
	}
	for _, name := range result.CheckUsers {
		u, err := user.Lookup(cmp.Or(name, "keepalived_script"))
		if err != nil && name != "" && s.asRoot { // other users run all checks as themselves
			return nil, nil, warnings, fmt.Errorf("%s: a MISC_CHECK runs as the user %q, who doesn't exist on this machine",
				s.path, escape.Excerpt(name))
		}
		if err == nil && u.Uid != "0" {
			writers = append(writers, safefile.Writer{Kind: safefile.User, ID: rights.AccountOf(u).UID, Path: "a MISC_CHECK of " + s.path})
		}
	}
	cfg, _, err := config.Parse(file.Name, result.TOML())
	return cfg, writers, warnings, err
}
