package peers

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestFieldNames keeps the JSON names that the previous release sends and reads; it would silently ignore a renamed field.
// Each line of the list has a folder, a type and its names. If a type is renamed or moved, change its line.
// The fingerprint and the facts of `ipvsd plan` have their own tests.
func TestFieldNames(t *testing.T) {
	list, err := os.ReadFile("testdata/field_names.txt")
	if err != nil {
		t.Fatal(err)
	}
	folders := map[string]map[string][]string{}
	for line := range strings.Lines(string(list)) {
		words := strings.Fields(line)
		folder, typ := words[0], words[1]
		if folders[folder] == nil {
			folders[folder] = jsonNames(t, filepath.Join("../..", folder))
		}
		for _, name := range words[2:] {
			if !slices.Contains(folders[folder][typ], name) {
				t.Errorf("%s in %s has no field that is sent as %q", typ, folder, name)
			}
		}
	}
}

// jsonNames returns the names of the fields of each struct in a folder. It reads the source, because most messages are private.
func jsonNames(t *testing.T, folder string) map[string][]string {
	names := map[string][]string{}
	paths, _ := filepath.Glob(folder + "/*.go")
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok {
				names[spec.Name.Name] = fieldNames(spec.Type)
			}
		}
	}
	return names
}

func fieldNames(typ ast.Node) (names []string) {
	for node := range ast.Preorder(typ) {
		field, ok := node.(*ast.Field)
		if !ok {
			continue
		}
		var tag reflect.StructTag
		if field.Tag != nil {
			tag = reflect.StructTag(strings.Trim(field.Tag.Value, "`"))
		}
		tagged, _, _ := strings.Cut(tag.Get("json"), ",")
		for _, name := range field.Names {
			if name.IsExported() && tagged != "-" {
				names = append(names, cmp.Or(tagged, name.Name))
			}
		}
	}
	return names
}
