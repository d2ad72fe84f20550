package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

const released = `package p
const Port = 80
var Default Spec
func New(name string, more ...int) (*Spec, error)
func Load[T any](T) {}
func Private() hidden
type hidden struct{ Seen int }
type Kind uint8
type Other = Spec
type base struct{ Promoted int }
type Spec struct { base; Name string; Kind Kind }
func (Spec) Text() string
func (*Spec) Run(<-chan int)
type Runner interface{ Run(<-chan int) }
`

func describeSource(t *testing.T, source string) *api {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	config := types.Config{IgnoreFuncBodies: true}
	pkg, err := config.Check(module+"p", files, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return describe([]*types.Package{pkg})
}

func TestPlantedChanges(t *testing.T) {
	stored := describeSource(t, released).beyond(nil)
	for _, c := range []struct {
		name, old, new string
		breaks         bool
	}{
		{"removed name", "var Default Spec", "", true},
		{"removed alias", "type Other = Spec", "", true},
		{"alias of another type", "Other = Spec", "Other = Kind", true},
		{"constant's value", "= 80", "= 81", true},
		{"constant's type", "Port =", "Port int =", true},
		{"variable's type", "Default Spec", "Default *Spec", true},
		{"parameter", "name string", "name []byte", true},
		{"variadic parameter", "...int", "[]int", true},
		{"result", "(*Spec, error)", "*Spec", true},
		{"constraint", "T any", "T comparable", true},
		{"underlying type", "Kind uint8", "Kind string", true},
		{"field's type", "Name string", "Name int", true},
		{"removed field", "Name string;", "", true},
		{"promoted field", "Promoted int", "", true},
		{"field of a private type", "Seen int", "", true},
		{"comparability", "Name string", "Name string; list []int", true},
		{"removed method", "func (Spec) Text() string", "", true},
		{"pointer receiver", "(Spec) Text", "(*Spec) Text", true},
		{"channel's direction", "Spec) Run(<-chan", "Spec) Run(chan<-", true},
		{"interface's signature", "{ Run(<-chan int)", "{ Run()", true},
		{"added to an interface", "interface{", "interface{ Stop();", true},
		{"sealed interface", "interface{", "interface{ stop();", true},

		{"new name", "const Port", "const Weight = 1\nconst Port", false},
		{"new field", "Name string", "Name string; Weight int", false},
		{"parameter's name", "name string", "title string", false},
		{"value receiver", "(*Spec) Run", "(Spec) Run", false},
		{"moved type", "type Spec struct", "type Spec = Check\ntype Check struct", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			present := describeSource(t, strings.Replace(released, c.old, c.new, 1))
			broken := slices.DeleteFunc(slices.Clone(stored), present.holds)
			if got := len(broken) > 0; got != c.breaks {
				t.Errorf("breaks: %t, want %t; lines that no longer hold: %q", got, c.breaks, broken)
			}
		})
	}
}
