package main

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

const module = "github.com/ipvsd/ipvsd/"

// helpers are the packages that all others may use.
const helpers = `realserver/host(/.*)?|cluster/(worker|icmp)`

// arrows says which packages of ours a package may import. Each rule that matches it applies.
var arrows = []struct{ packages, mayImport string }{
	{`cluster/core|director/table`, ``},
	{`realserver/host(/.*)?`, `realserver/host(/.*)?`},
	{`checker(/.*)?`, `checker(/.*)?|` + helpers},
	{`cluster(/.*)?`, `cluster(/.*)?|` + helpers},
	{`realserver(/.*)?`, `realserver(/.*)?|` + helpers},
	{`director(/.*)?`, `(director|checker|cluster|realserver)(/.*)?`},
}

func TestArrows(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}}:{{range .Imports}} {{.}}{{end}}`, module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for _, rule := range arrows {
		applies := regexp.MustCompile("^(" + rule.packages + ")$")
		allowed := regexp.MustCompile("^(" + rule.mayImport + ")$")
		for line := range strings.Lines(string(out)) {
			pkg, imports, _ := strings.Cut(strings.TrimPrefix(line, module), ":")
			for path := range strings.FieldsSeq(imports) {
				other, isOurs := strings.CutPrefix(path, module)
				if isOurs && applies.MatchString(pkg) && !allowed.MatchString(other) {
					t.Errorf("%s may not import %s", pkg, other)
				}
			}
		}
	}
}
