package arch

import (
	"fmt"
	"go/ast"
)

var sizeRules = []rule{{"sizes", checkSizes}}

// structSize limits the fields of a struct. The linter has the other limits of size: see .golangci.yml.
const structSize = 15

// oversized are the exceptions: "file: name" and why it is really better that way.
var oversized = map[string]string{
	"store/fsm/command.go: Command":     "one field for each kind of command, of which exactly one is set",
	"node/config/settings.go: Settings": "one field for each setting of the operator; nesting would hide which flag fills it",
}

func checkSizes(h *house) []string {
	var out []string
	needed := make(map[string]bool)
	over := func(n ast.Node, name, format string, args ...any) {
		key := h.set.Position(n.Pos()).Filename + ": " + name
		if needed[key] = true; oversized[key] == "" {
			out = append(out, h.at(n, "%s: %s", name, fmt.Sprintf(format, args...)))
		}
	}
	each(h, all, func(_ source, t *ast.TypeSpec) {
		if v, ok := t.Type.(*ast.StructType); ok {
			if k := count(v.Fields); k > structSize {
				over(t, t.Name.Name, "%d fields, at most %d", k, structSize)
			}
		}
	})
	for key := range oversized {
		if !needed[key] {
			out = append(out, "table of exceptions: "+key+" is not too large any more")
		}
	}
	return out
}

// count is the number of names in a list of fields; what has no name counts once.
func count(l *ast.FieldList) int {
	k := 0
	for _, f := range l.List {
		k += max(1, len(f.Names))
	}
	return k
}
