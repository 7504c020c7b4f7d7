package arch

import (
	"fmt"
	"go/ast"
	"maps"
	"slices"
	"strings"
)

var growthRules = []rule{{"growth", checkGrowth}, {"responsibilities", checkResponsibilities}}

// Limits for types, which tend to grow with every feature. Packages have no such limit: see cohesion_test.go.
const (
	deepFields  = 20 // fields of a struct including embedded structs
	typeMethods = 40 // methods of a type
)

// grown are those that were over a limit when it came, and by how much. They may only shrink: whoever takes something away lowers the number here.
var grown = map[string]int{
	"fields of balancer/sim.Bound":               28,
	"fields of balancer/sim.Cell":                21,
	"fields of balancer/sim.Row":                 32,
	"fields of node/config/appfile.draft":        22,
	"fields of node/supervisor.Status":           25,
	"fields of node/supervisor.process":          45,
	"fields of store.Store":                      21,
	"methods of balancer/proxy.Server":           59,
	"methods of node/supervisor.process":         59,
	"methods of node/supervisor/nodeipc.Channel": 42,
}

// rows are tables in all but name: they have one entry for each thing of a kind, and are read one by one.
var rows = map[string]string{
	"fields of node/config.Settings": "one for each setting",
	"fields of store/spec.App":       "one for each option of an app",
}

func checkGrowth(h *house) []string {
	counts := make(map[string]int)
	structs := make(map[string]*ast.StructType) // by package and name
	each(h, code, func(s source, t *ast.TypeSpec) {
		if st, ok := t.Type.(*ast.StructType); ok {
			structs[s.room+"."+t.Name.Name] = st
		}
	})
	for name, st := range structs {
		room, _, _ := strings.Cut(name, ".")
		counts["fields of "+name] = fieldsOf(structs, room, st)
	}
	each(h, code, func(s source, f *ast.FuncDecl) {
		if f.Recv != nil {
			counts["methods of "+s.room+"."+receiver(f)]++
		}
	})
	limits := map[string]int{"fields": deepFields, "methods": typeMethods}
	var out []string
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		kind, _, _ := strings.Cut(what, " ")
		if rows[what] != "" {
			continue
		}
		limit, known := grown[what]
		switch k := counts[what]; {
		case known && k < limit:
			out = append(out, fmt.Sprintf("%s: %d, and not %d any more; lower it in the table", what, k, limit))
		case known && k > limit, !known && k > limits[kind]:
			out = append(out, fmt.Sprintf("%s: %d, at most %d", what, k, max(limit, limits[kind])))
		case known && k <= limits[kind]:
			out = append(out, fmt.Sprintf("%s: %d is within the limit; take it off the table", what, k))
		}
	}
	for what := range grown {
		if counts[what] == 0 {
			out = append(out, "table of what has grown: there are no "+what+" any more")
		}
	}
	return out
}

// fieldsOf counts the fields of a struct, and in place of a struct that it embeds those of that one.
func fieldsOf(structs map[string]*ast.StructType, room string, st *ast.StructType) int {
	k := 0
	for _, f := range st.Fields.List {
		if len(f.Names) > 0 {
			k += len(f.Names)
			continue
		}
		t := f.Type
		if p, ok := t.(*ast.StarExpr); ok {
			t = p.X
		}
		inner := (*ast.StructType)(nil)
		if id, ok := t.(*ast.Ident); ok {
			inner = structs[room+"."+id.Name]
		}
		if inner == nil {
			k++
			continue
		}
		k += fieldsOf(structs, room, inner)
	}
	return k
}

// receiver is the name of the type whose method f is.
func receiver(f *ast.FuncDecl) string {
	t := f.Recv.List[0].Type
	if p, ok := t.(*ast.StarExpr); ok {
		t = p.X
	}
	if g, ok := t.(*ast.IndexExpr); ok { // of a generic type
		t = g.X
	}
	if g, ok := t.(*ast.IndexListExpr); ok {
		t = g.X
	}
	return t.(*ast.Ident).Name
}
