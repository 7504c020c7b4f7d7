package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"slices"
	"strings"
)

var timingRules = []rule{{"no test measures time while others run", findCrowdedMeasurements}}

// testFunc is what a function of a test file does, as far as time is concerned.
type testFunc struct {
	path       string
	calls      []string // by name, without package or receiver
	limitsTime bool
}

// findCrowdedMeasurements reports the tests that put a limit on a time which they have measured, and share the machine. Their verdict would
// depend on the other tests. A deadline for an event is no measurement.
func findCrowdedMeasurements(tree *sourceTree) (problems []string) {
	byFolder := make(map[string]map[string]testFunc)
	each(tree, func(s source) bool { return s.test }, func(s source, decl *ast.FuncDecl) {
		if byFolder[s.dir] == nil {
			byFolder[s.dir] = make(map[string]testFunc)
		}
		byFolder[s.dir][decl.Name.Name] = testFunc{path: s.path, calls: listCalls(decl), limitsTime: limitsTime(decl)}
	})

	for _, funcs := range byFolder {
		for name, test := range funcs {
			reached := listReached(funcs, name)
			measures := slices.ContainsFunc(reached, func(called string) bool { return funcs[called].limitsTime })
			if !measures || !strings.HasPrefix(name, "Test") {
				continue
			}

			if remedy := checkAlone(tree, test.path, name, reached); remedy != "" {
				problems = append(problems, fmt.Sprintf("%s: %s measures time; %s", test.path, name, remedy))
			}
		}
	}
	slices.Sort(problems)
	return problems
}

// checkAlone returns how a test gets the machine for itself, or "" if it has that or needs none.
func checkAlone(tree *sourceTree, path, name string, reached []string) string {
	if strings.HasPrefix(path, "e2e/") {
		if slices.Contains(reached, "Beside") || slices.Contains(reached, "AloneIfTimed") {
			return "call lab.Alone, and not lab.Beside"
		}
		return ""
	}

	hasFakeClock := slices.Contains(reached, "Test") // of synctest
	isListed := slices.Contains(strings.Fields(tree.files["Makefile"]), name)
	if hasFakeClock || isListed {
		return ""
	}
	return "use synctest, or add it to TIMED in the Makefile"
}

func listReached(funcs map[string]testFunc, start string) []string {
	reached := map[string]bool{start: true}
	for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
		for _, name := range funcs[queue[0]].calls {
			if !reached[name] {
				reached[name] = true
				queue = append(queue, name)
			}
		}
	}
	return slices.Collect(maps.Keys(reached))
}

func listCalls(root ast.Node) (names []string) {
	for node := range ast.Preorder(root) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall {
			continue
		}

		switch called := call.Fun.(type) {
		case *ast.Ident:
			names = append(names, called.Name)
		case *ast.SelectorExpr:
			names = append(names, called.Sel.Name)
		}
	}
	return names
}

// limitsTime reports whether a function fails its test if a measured time is above something.
func limitsTime(decl *ast.FuncDecl) bool {
	measured := make(map[string]bool) // the variables that hold such a time
	for node := range ast.Preorder(decl) {
		if assign, isAssign := node.(*ast.AssignStmt); isAssign {
			noteMeasured(assign, measured)
		}
	}

	isFailure := func(name string) bool { return slices.Contains([]string{"Error", "Errorf", "Fatal", "Fatalf"}, name) }
	for node := range ast.Preorder(decl) {
		branch, isIf := node.(*ast.IfStmt)
		if isIf && slices.ContainsFunc(listCalls(branch.Body), isFailure) && hasUpperLimit(branch.Cond, measured) {
			return true
		}
	}
	return false
}

func noteMeasured(assign *ast.AssignStmt, measured map[string]bool) {
	for i, target := range assign.Lhs {
		variable, isVariable := target.(*ast.Ident)
		if isVariable && isMeasured(assign.Rhs[min(i, len(assign.Rhs)-1)], measured) {
			measured[variable.Name] = true
		}
	}
}

func hasUpperLimit(condition ast.Expr, measured map[string]bool) bool {
	for node := range ast.Preorder(condition) {
		comparison, isBinary := node.(*ast.BinaryExpr)
		isAbove := isBinary && (comparison.Op == token.GTR || comparison.Op == token.GEQ)
		if isAbove && isMeasured(comparison.X, measured) {
			return true
		}
	}
	return false
}

func isMeasured(value ast.Expr, measured map[string]bool) (found bool) {
	for node := range ast.Preorder(value) {
		name, isName := node.(*ast.Ident)
		switch {
		case !isName:
		case name.Name == "Abs": // it compares two dates
			return false
		case measured[name.Name], name.Name == "Since", name.Name == "CPU":
			found = true
		}
	}
	return found
}
