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

	"github.com/ipvsd/ipvsd/cmd/ipvsd/internal/shadow"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/config/convert"
	"github.com/ipvsd/ipvsd/director/config/convert/ldirectord"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// shadowFile is the file of a shadow: one of ipvsd, ldirectord or keepalived. At the start, root gives up its rights for
// all who can decide what the checks run or read. A reload refuses a file that adds another one.
type shadowFile struct {
	path    string
	asRoot  bool         // the shadow was started by root
	writers host.Writers // at the start
	author  *author      // whose rights root has taken
}

func (s *shadowFile) read() configFile { return readConfigWith(s.path, false, nil) }

func (s *shadowFile) load(ctx context.Context) (*config.Config, []config.Warning, error) {
	s.asRoot = os.Geteuid() == 0
	f := s.read()
	if f.author != nil {
		f.author.network = true
		s.author = f.author
	}
	return f.loadWith(func() (cfg *config.Config, warnings []config.Warning, err error) {
		cfg, s.writers, warnings, err = s.parse(ctx, f.text)
		if err == nil && len(s.writers) > 0 && os.Geteuid() == 0 {
			s.author = authorOf(s.writers)
			s.author.network = true
			err = s.author.become()
		}
		return cfg, warnings, err
	})
}

func (s *shadowFile) reload(ctx context.Context) (*config.Config, []config.Warning, error) {
	f := s.read()
	if errors.Is(f.err, fs.ErrPermission) && s.author != nil {
		return nil, nil, fmt.Errorf("%s: the shadow runs as the user %s, who can't read it; restart the shadow", s.path, s.author.name)
	}
	if err := s.refuseOthers(host.WritersOf(s.path)); err != nil && f.author != nil { // the load would give up root's rights
		return nil, nil, err
	}
	return f.loadWith(func() (*config.Config, []config.Warning, error) {
		cfg, writers, warnings, err := s.parse(ctx, f.text)
		return cfg, warnings, cmp.Or(err, s.refuseOthers(writers))
	})
}

func (s *shadowFile) refuseOthers(writers host.Writers) error {
	if others := writers.Except(s.writers); s.asRoot && len(others) > 0 {
		return fmt.Errorf("%s, which was not so at the start; restart the shadow, so that it gives up its rights", others[0])
	}
	return nil
}

// parse also returns who can decide what the checks run or read.
func (s *shadowFile) parse(ctx context.Context, text []byte) (
	cfg *config.Config, writers host.Writers, warnings []config.Warning, err error,
) {
	switch file := (convert.File{Name: s.path, Data: text}); {
	case ldirectord.IsFile(s.path, text):
		cfg, warnings, err = ldirectord.Loader{Listen: "127.0.0.1:9117"}.LoadText(s.path, text)
	case convert.Detect(file) == convert.Keepalived:
		cfg, writers, warnings, err = s.parseKeepalived(ctx, file)
	default:
		// What is missing on this machine needs no cure yet if it is the cluster key or a hook, and else shows as a difference.
		cfg, warnings, err = config.ParseText(s.path, text)
	}
	if err != nil {
		return nil, nil, warnings, err
	}
	if cfg, err = shadow.Harmless(cfg); err != nil {
		return nil, nil, warnings, fmt.Errorf("%s: %w", s.path, err)
	}
	return cfg, slices.Concat(host.WritersOf(s.path), writers, writersOfChecks(filesOfChecks(cfg.Virtuals...))), warnings, nil
}

// parseKeepalived imports a file in memory. What the import drops becomes a warning. The writers are those of included
// files, and the users as whom keepalived runs checks.
func (s *shadowFile) parseKeepalived(ctx context.Context, file convert.File) (*config.Config, host.Writers, []config.Warning, error) {
	var writers host.Writers
	opts := convert.Lookups(ctx)
	opts.Read = func(path string) ([]byte, error) {
		f := readConfigWith(path, false, writers)
		if f.err == nil {
			writers = append(writers, host.WritersOf(path)...)
		}
		return f.text, f.err
	}
	result := importers[convert.Keepalived]([]convert.File{file}, opts)
	var warnings []config.Warning
	for _, n := range result.Notes {
		if n.Dropped && n.Text != convert.NeedsRoot { // which is about a real director
			warnings = append(warnings, config.Warning{File: n.File, Line: n.Line, Text: host.Message(n.Text)})
		}
	}
	for _, name := range result.CheckUsers {
		u, err := user.Lookup(cmp.Or(name, "keepalived_script"))
		if err != nil && name != "" {
			return nil, nil, warnings, fmt.Errorf("%s: a MISC_CHECK runs as the user %q, whom this machine lacks", s.path, host.Excerpt(name))
		}
		if err == nil && u.Uid != "0" {
			writers = append(writers, host.Writer{Kind: host.User, ID: accountOf(u).uid, Path: "a MISC_CHECK of " + s.path})
		}
	}
	cfg, _, err := config.Parse(file.Name, result.TOML())
	return cfg, writers, warnings, err
}
