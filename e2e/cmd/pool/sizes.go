package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
)

// fullSizeHelpers are the helpers by which a test does more with -long than in CI.
var fullSizeHelpers = []string{"suite.Full", "suite.Span", "suite.Times", "suite.CheckTime", "registry.StartCluster"}

// declarations maps each function, method and variable of a folder to the names that it uses. Methods of the same name count as one, which
// can only keep a test in the rotation that need not be there.
type declarations map[string][]string

func readDeclarations(folder string) (declarations, error) {
	paths, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil {
		return nil, err
	}
	d := make(declarations)
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		ast.Inspect(file, d.add)
	}
	return d, nil
}

// add reports whether to look for declarations inside the node.
func (d declarations) add(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.FuncDecl:
		d[node.Name.Name] = append(d[node.Name.Name], listNames(node)...)
		return false
	case *ast.ValueSpec:
		for _, name := range node.Names {
			d[name.Name] = append(d[name.Name], listNames(node)...)
		}
		return false
	}
	return true
}

// listNames returns each name in the node, and for a.b also "a.b".
func listNames(node ast.Node) []string {
	var names []string
	for inner := range ast.Preorder(node) {
		switch inner := inner.(type) {
		case *ast.Ident:
			names = append(names, inner.Name)
		case *ast.SelectorExpr:
			if left, ok := inner.X.(*ast.Ident); ok {
				names = append(names, left.Name+"."+inner.Sel.Name)
			}
		}
	}
	return names
}

func (d declarations) has(name string) bool { return len(d[name]) > 0 }

// reaches reports whether a declaration uses one of the targets, itself or through others of its folder.
func (d declarations) reaches(name string, targets []string) bool {
	seen := map[string]bool{name: true}
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		for _, used := range d[queue[0]] {
			if slices.Contains(targets, used) {
				return true
			}
			if !seen[used] {
				seen[used] = true
				queue = append(queue, used)
			}
		}
	}
	return false
}

// selectLarger leaves out the tests that would only repeat CI at their full size.
func selectLarger(tests []test) ([]test, error) {
	bySuite := make(map[string]declarations)
	var larger []test
	for _, t := range tests {
		if bySuite[t.suite] == nil {
			declared, err := readDeclarations(t.suite)
			if err != nil {
				return nil, err
			}
			bySuite[t.suite] = declared
		}
		if isLong(t.suite) || bySuite[t.suite].reaches(t.name, fullSizeHelpers) {
			larger = append(larger, t)
		}
	}
	return larger, nil
}
