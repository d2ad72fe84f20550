package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"testing"
)

// loaders matches all that reads a file that a user may name, or opens the files that a configuration names.
var loaders = regexp.MustCompile(`^(config\.(Load|Reload|ParseFile|ParseText)|.*\.LoadText|ldirectord\.Loader|shadow\.LoadLdirectord|safefile\.ReadFile)$`)

// mayLoad are the functions that may use one of loaders, each with the reason. A command uses readConfig and configFile.load.
var mayLoad = map[string]string{
	"config.go parse":      "configFile.loadWith has given up root's rights",
	"shadow_file.go parse": "configFile.loadWith has given up root's rights",

	"initfile/init.go writeFarm": "the text is its own",
	"import.go writeSecrets":     "it compares a file with the text that it would write",

	"ldcommand/conversion.go addOverrides": "rights.ImportReader has read the text, and OtherMachine opens no file that it names",

	"pair/pair.go parse": "it runs with the rights of the file's author",

	// A daemon that root starts stays root, see docs/security.md.
	"../../director/daemon/format.go LoadAtStart":           "daemon",
	"config.go isLdirectordFile":                            "daemon",
	"../../director/daemon/late_address.go awaitOwnAddress": "daemon",
	"ldcommand/file.go read":                                "daemon",
	"ldcommand/file.go readSmallFile":                       "daemon",
	"../../director/daemon/process.go noteOtherFile":        "daemon",
	"ldcommand/command.go checkSyntax":                      "the file of a daemon",
	"ldcommand/command.go load":                             "the file of a daemon",
}

// commandSources reads the Go files of the commands and of the packages that carry them out, by path.
func commandSources(t *testing.T) map[string]string {
	t.Helper()
	all := sources(t, ".")
	for _, pkg := range []string{"explain", "initfile", "ldcommand", "pair", "render", "../../director/daemon", "../../director/daemon/probe"} {
		for name, source := range sources(t, pkg) {
			all[filepath.Join(pkg, name)] = source
		}
	}
	return all
}

// TestOneWayToLoad fails for a command that loads a file without giving up root's rights first.
func TestOneWayToLoad(t *testing.T) {
	used := map[string]bool{}
	for name, source := range commandSources(t) {
		file, err := parser.ParseFile(token.NewFileSet(), name, source, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			place := name
			if f, ok := decl.(*ast.FuncDecl); ok {
				place += " " + f.Name.Name
			}
			for node := range ast.Preorder(decl) {
				if s, ok := node.(*ast.SelectorExpr); ok && loaders.MatchString(types.ExprString(s)) {
					used[place] = true
					if mayLoad[place] == "" {
						t.Errorf("%s uses %s; use readConfig and load, which give up root's rights", place, types.ExprString(s))
					}
				}
			}
		}
	}
	for place := range mayLoad {
		if !used[place] {
			t.Errorf("%s loads no file; remove it from mayLoad", place)
		}
	}
}
