package main

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// operand is one side of && or ||.
type operand struct {
	pkg      string // the import path
	source   string // of the whole file
	from, to token.Position
	ofAnd    bool
}

func (o operand) text() string { return o.source[o.from.Offset:o.to.Offset] }

func (o operand) String() string {
	return fmt.Sprintf("%s: %s", o.from, strings.Join(strings.Fields(o.text()), " "))
}

// removed returns the file with the operand made neutral. Its text stays, so that its variables are still used.
func (o operand) removed() string {
	format := "(false && (%s))"
	if o.ofAnd {
		format = "(true || (%s))"
	}
	return o.source[:o.from.Offset] + fmt.Sprintf(format, o.text()) + o.source[o.to.Offset:]
}

// operands lists those of some packages. With a commit, it lists only those in lines that have changed since then.
func (m module) operands(ctx context.Context, patterns []string, since string) ([]operand, error) {
	packages, err := m.packages(ctx, patterns...)
	if err != nil {
		return nil, err
	}
	var all []operand
	for _, p := range packages {
		for _, name := range p.GoFiles {
			file := filepath.Join(p.Dir, name)
			list, err := operandsIn(p.ImportPath, file)
			if err != nil {
				return nil, err
			}
			if since != "" {
				old, err := m.oldLines(ctx, file, since)
				if err != nil {
					return nil, err
				}
				list = slices.DeleteFunc(list, func(o operand) bool { return old[o.from.Line] })
			}
			all = append(all, list...)
		}
	}
	return all, nil
}

func operandsIn(pkg, file string) ([]operand, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	source, positions := string(content), token.NewFileSet()
	tree, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var list []operand
	for node := range ast.Preorder(tree) {
		if !isLogical(node) {
			continue
		}
		both := node.(*ast.BinaryExpr)
		for _, side := range []ast.Expr{both.X, both.Y} {
			if !isLogical(ast.Unparen(side)) {
				from, to := positions.Position(side.Pos()), positions.Position(side.End())
				list = append(list, operand{pkg, source, from, to, both.Op == token.LAND})
			}
		}
	}
	return list, nil
}

func isLogical(node ast.Node) bool {
	b, ok := node.(*ast.BinaryExpr)
	return ok && (b.Op == token.LAND || b.Op == token.LOR)
}
