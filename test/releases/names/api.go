package main

import (
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// api has a line for each fact on which another program can rely. A compatible change only adds lines.
type api struct {
	lines   map[string]bool
	aliases map[string]string        // the type that each exported alias stands for
	seen    map[*types.TypeName]bool // the types that have their lines
}

func describe(packages []*types.Package) *api {
	a := &api{lines: map[string]bool{}, aliases: map[string]string{}, seen: map[*types.TypeName]bool{}}
	for _, pkg := range packages {
		a.add("%s package", strings.TrimPrefix(pkg.Path(), module))
		for _, name := range pkg.Scope().Names() {
			if object := pkg.Scope().Lookup(name); object.Exported() {
				a.addObject(object)
			}
		}
	}
	return a
}

var qualifiedName = regexp.MustCompile(`[\w/]+\.\w+`)

// current returns a stored line with today's names: a type may have moved, and left an alias.
func (a *api) current(line string) string {
	name, rest, _ := strings.Cut(line, " ")
	if rest == "type" || strings.HasPrefix(rest, "alias of ") {
		return name + " " + a.resolve(rest) // the name itself must stay
	}
	return a.resolve(line)
}

func (a *api) resolve(text string) string {
	return qualifiedName.ReplaceAllStringFunc(text, func(name string) string {
		if target, ok := a.aliases[name]; ok {
			return target
		}
		return name
	})
}

func (a *api) holds(line string) bool { return a.lines[line] || a.lines[a.current(line)] }

// beyond returns the sorted lines that are not among the stored ones.
func (a *api) beyond(stored []string) []string {
	rest := maps.Clone(a.lines)
	for _, line := range stored {
		delete(rest, line)
		delete(rest, a.current(line))
	}
	return slices.Sorted(maps.Keys(rest))
}

func (a *api) add(format string, args ...any) { a.lines[fmt.Sprintf(format, args...)] = true }

func isPrivate(name string) bool { return !token.IsExported(name) }

func pathOf(object types.Object) string {
	if object.Pkg() == nil {
		return "builtin"
	}
	return object.Pkg().Path()
}

func nameOf(object types.Object) string {
	return strings.TrimPrefix(strings.TrimPrefix(pathOf(object), module)+"."+object.Name(), "builtin.")
}

func (a *api) addObject(object types.Object) {
	name := nameOf(object)
	text := a.typeText(object.Type())
	switch object := object.(type) {
	case *types.Const:
		a.add("%s const %s = %s", name, text, object.Val().ExactString())
	case *types.Var:
		a.add("%s var %s", name, text)
	case *types.Func:
		a.add("%s %s", name, text)
	case *types.TypeName:
		a.add("%s type", name)
		if object.IsAlias() {
			a.aliases[name] = text
			a.add("%s alias of %s", name, text)
		}
		if named, ok := types.Unalias(object.Type()).(*types.Named); ok {
			a.addType(named.Origin()) // an alias makes an internal type public
		}
	}
}

func (a *api) addType(t *types.Named) {
	if a.seen[t.Obj()] || !strings.HasPrefix(pathOf(t.Obj()), module) {
		return
	}
	a.seen[t.Obj()] = true
	name := nameOf(t.Obj())
	if params := t.TypeParams(); params.Len() > 0 {
		a.add("%s parameters %s", name, a.typeParams(params))
	}
	switch underlying := t.Underlying().(type) {
	case *types.Struct:
		a.add("%s struct", name)
		a.addFields(name+" field", underlying)
		if types.Comparable(t) {
			a.add("%s comparable", name)
		}
	case *types.Interface:
		var methods []string
		for method := range underlying.Methods() {
			methods = append(methods, method.Name())
		}
		if !slices.ContainsFunc(methods, isPrivate) { // others can implement it, so a further method breaks their types
			a.add("%s interface of %s", name, strings.Join(methods, ", "))
		}
	default:
		a.add("%s underlying %s", name, a.typeText(underlying))
	}
	for method := range types.NewMethodSet(t).Methods() {
		promoted := len(method.Index()) > 1
		if method.Obj().Exported() && !promoted {
			a.add("%s method %s needs no pointer", name, method.Obj().Name())
		}
	}
	var receiver types.Type = types.NewPointer(t)
	if types.IsInterface(t) {
		receiver = t
	}
	for method := range types.NewMethodSet(receiver).Methods() {
		if method.Obj().Exported() {
			a.add("%s method %s %s", name, method.Obj().Name(), a.typeText(method.Type()))
		}
	}
}

func (a *api) addFields(prefix string, s *types.Struct) {
	for field := range s.Fields() {
		if field.Exported() {
			a.add("%s %s %s", prefix, field.Name(), a.typeText(field.Type()))
		}
		if !field.Embedded() {
			continue
		}
		embedded := field.Type().Underlying()
		if pointer, ok := embedded.(*types.Pointer); ok {
			embedded = pointer.Elem().Underlying()
		}
		if inner, ok := embedded.(*types.Struct); ok && inner != s {
			a.addFields(prefix+" promoted", inner)
		}
	}
}

// typeText writes a type without aliases and without the names of parameters. It adds the named types that it meets.
func (a *api) typeText(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if isPromised(pathOf(t.Obj())) {
			a.addType(t.Origin()) // others can use even a private type that an exported name leads to
		}
		text := nameOf(t.Obj())
		for argument := range t.TypeArgs().Types() {
			text += "[" + a.typeText(argument) + "]"
		}
		return text
	case *types.Pointer:
		return "*" + a.typeText(t.Elem())
	case *types.Slice:
		return "[]" + a.typeText(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.typeText(t.Elem()))
	case *types.Map:
		return "map[" + a.typeText(t.Key()) + "]" + a.typeText(t.Elem())
	case *types.Chan:
		arrows := map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}
		return arrows[t.Dir()] + a.typeText(t.Elem())
	case *types.Signature:
		text := "func" + a.typeParams(t.TypeParams()) + a.tuple(t.Params(), t.Variadic())
		if t.Results().Len() > 0 {
			text += " " + a.tuple(t.Results(), false)
		}
		return text
	case *types.TypeParam:
		return fmt.Sprint("$", t.Index())
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8
	case *types.Interface:
		if t.Empty() {
			return "any"
		}
	}
	return strings.ReplaceAll(types.Unalias(t).String(), module, "")
}

func (a *api) tuple(t *types.Tuple, variadic bool) string {
	var texts []string
	for v := range t.Variables() {
		texts = append(texts, a.typeText(v.Type()))
	}
	if variadic {
		last := len(texts) - 1
		texts[last] = "..." + strings.TrimPrefix(texts[last], "[]")
	}
	return "(" + strings.Join(texts, ", ") + ")"
}

func (a *api) typeParams(params *types.TypeParamList) (text string) {
	for param := range params.TypeParams() {
		text += "[" + a.typeText(param.Constraint()) + "]"
	}
	return text
}
