// Command conditions prints the lines of the named Go files that take several steps at once, as "file:line: problem".
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"slices"
)

const maxConditions = 3

const (
	mixed   = "&& is mixed with || without brackets"
	crowded = "more than three conditions on one line; name some, or give each its own line"
)

func main() {
	for _, path := range os.Args[1:] {
		problems, err := check(path, nil)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		for _, line := range slices.Sorted(maps.Keys(problems)) {
			fmt.Printf("%s:%d: %s\n", path, line, problems[line])
		}
	}
}

// check returns the problem of each line that has one. It reads the file if source is nil.
func check(path string, source any) (map[int]string, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	problems := make(map[int]string)
	joins := make(map[int]int)
	for node := range ast.Preorder(file) {
		e, ok := node.(*ast.BinaryExpr)
		if !ok || (e.Op != token.LAND && e.Op != token.LOR) {
			continue
		}
		line := files.Position(e.OpPos).Line
		if e.Op == token.LOR && (isAnd(e.X) || isAnd(e.Y)) {
			problems[line] = mixed
		}
		// An operator at the end of a line adds no condition to that line.
		if files.Position(e.Y.Pos()).Line == line {
			joins[line]++
		}
		if joins[line] >= maxConditions {
			problems[line] = crowded
		}
	}
	return problems, nil
}

func isAnd(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}
