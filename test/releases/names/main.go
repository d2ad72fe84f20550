// Names compares the exported Go names of the module in the current folder with stored lists. It needs no release's code.
//
//	names LIST...        prints the lines of the lists that no longer hold, and fails if there are any
//	names -new LIST...   prints the lines that the lists lack
//
// Each list has what one release added. The scripts exported-names and store in test/releases run this program.
package main

import (
	"flag"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

const module = "github.com/ipvsd/ipvsd/"

var notPromised = regexp.MustCompile(`^` + module + `(test|docs)(/|$)|/internal(/|$)`)

func isPromised(path string) bool {
	return strings.HasPrefix(path, module) && !notPromised.MatchString(path)
}

func main() {
	printNew := flag.Bool("new", false, "print the lines that the lists lack")
	flag.Parse()
	log.SetFlags(0)
	packages, err := load()
	if err != nil {
		log.Fatal(err)
	}
	present := describe(packages)
	var stored []string
	failed := false
	for _, file := range flag.Args() {
		text, err := os.ReadFile(file)
		if err != nil {
			log.Fatalf("%v; run test/releases/store, and commit its files", err)
		}
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			stored = append(stored, line)
			if !present.holds(line) {
				log.Printf("%s: gone or changed: %s", file, line)
				failed = true
			}
		}
	}
	if failed {
		log.Fatal("programs that were written against these releases would break")
	}
	if *printNew {
		for _, line := range present.beyond(stored) {
			fmt.Println(line)
		}
	}
}

// load compiles the module, and returns the packages whose names are promised.
func load() ([]*types.Package, error) {
	list := exec.Command("go", "list", "-trimpath", "-export", "-deps", "-f", "{{.ImportPath}} {{.Name}} {{.Export}}", "./...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %v", err)
	}
	files := map[string]string{}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	var packages []*types.Package
	for line := range strings.Lines(string(out)) {
		path, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, file, _ := strings.Cut(rest, " ")
		files[path] = file
		if !isPromised(path) || name == "main" || file == "" {
			continue
		}
		pkg, err := imports.Import(path)
		if err != nil {
			return nil, err
		}
		packages = append(packages, pkg)
	}
	return packages, nil
}
