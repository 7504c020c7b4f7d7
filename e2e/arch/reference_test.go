package arch

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the tables of docs that are made from the source anew")

// TestReference holds docs/json.md and docs/metrics.md against the source, between their marks.
func TestReference(t *testing.T) {
	tree := open(t)
	block(t, "docs/json.md", "fields", tree.jsonText(t))
	block(t, "docs/metrics.md", "counts", tree.countText())
	block(t, "docs/metrics.md", "events", tree.eventText(t))
}

// block compares what stands between the marks of a page with text, or puts it there.
func block(t *testing.T, page, name, text string) {
	t.Helper()
	file := filepath.Join(root, filepath.FromSlash(page))
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- "+name+": made by go test ./e2e/arch -update -->\n", "\n<!-- end of "+name+" -->"
	before, rest, ok := strings.Cut(string(old), begin)
	now, after, ended := strings.Cut(rest, end)
	switch {
	case !ok || !ended:
		t.Errorf("%s has no marks for %s", page, name)
	case now == text:
	case *update:
		if err := os.WriteFile(file, []byte(before+begin+text+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s: %s are not those of the source any more; run: go test ./e2e/arch -run TestReference -update", page, name)
	}
}

// printed says what -json of the verbs prints, by the file of cmd/meshnode in which it does.
var printed = map[string]string{
	"snapshotsave.go": "`snapshot save`: cli.saveResult",
	"serverreboot.go": "`server reboot`: cli.rebootResult",
	"drain.go":        "`drain`: cli.drainResult",

	"admit.go":  "`admit`: list of api.Admission; `admit <code>`: api.Admission",
	"events.go": "`events`: api.Event, one on each line",
	"audit.go":  "`audit`: api.Audit",
	"cert.go":   "`cert import`, `cert delete`: api.Certificate; `cert list`: list of api.Certificate",
	"printer.go": "`start`, `deploy`, `change`, `promote`, `apply`, `reload`, `restart`, `scale`, " +
		"`stop`, `delete`, `rollback`, `snapshot restore`: list of rollout.Outcome",
	"context.go": "`context add`: cli.contextInfo; `context list`: list of cli.contextInfo; `context use`: object with `in_use`; " +
		"`context delete`: object with `deleted`",
	"describe.go":   "`describe`: list of api.Description",
	"doctor.go":     "`doctor`: api.Diagnosis",
	"env.go":        "`env`: object, the values by name",
	"explain.go":    "`explain`: api.Explanation",
	"forceleave.go": "`force-leave`: object with `node` and `removed`",
	"jlist.go":      "`jlist`: list of cli.pm2Worker",
	"key.go":        "`key rotate`: api.Rotation",
	"keygen.go":     "`keygen`: object with `key`",
	"kill.go":       "`kill`: object with `pid`",
	"leave.go":      "`leave`: cli.left",
	"list.go":       "`list`: list of api.WorkerStatus",
	"logs.go":       "`logs`: api.LogLine, one a line",
	"members.go":    "`members`: list of api.MemberStatus",
	"operator.go":   "`operator create`: api.Operator; `operator list`: list of api.Operator; `operator revoke`: object with `operator` and `index`",
	"orders.go":     "`flush`, `reloadLogs`, `signal`, `reset`: list of api.OrderAnswer",
	"pid.go":        "`pid`: list of api.WorkerStatus",
	"plan.go":       "`plan`, `deploy -dry-run`: list of planning.Change",
	"recover.go":    "`recover`: api.Recovery",
	"host.go":       "`host add`, `host list`: list of api.Host; `host remove`: api.RemovedHosts",
	"preview.go": "`preview list`: list of api.Preview; `preview delete`: cli.previewDeletion; " +
		"`preview set`: api.PreviewSettings",
	"deploypreview.go": "`deploy -preview`: cli.previewDeploy",
	"purge.go":         "`purge`: api.PurgeResult",
	"releases.go":      "`releases`: list of api.Release",
	"restore.go":       "", // as printer.go
	"routes.go":        "`routes`: list of api.SiteRoute",
	"server.go":        "`server add`, `server upgrade`: list of api.MemberStatus; `server remove`: cli.left",
	"data.go":          "`data list`: object, the paths by server, undeclared ones below `@release` or `@home`",
	"db.go":            "`db url`: string",
	"dblist.go":        "`db list` and the other actions of `db`: list of api.Database",
	"set.go":           "`set`: object, the settings by name",
	"snapshot.go":      "`snapshot inspect`: cli.inspected",
	"status.go":        "`status`: api.Status",
	"token.go":         "`token create`: api.NewToken; `token list`: list of api.Token; `token revoke`: object with `revoked`",
	"upgrade.go":       "`upgrade`: api.Upgrade",
	"validate.go":      "`validate`: list of spec.App",
	"whoami.go":        "`whoami`: api.Caller",
	"version.go":       "`version`: object with `version`, `go`, `os`, `arch`, and `revision` where it was built in a clone",
}

// shapes are the types of the source tree's JSON, and the texts of its constants.
type shapes struct {
	structs map[string]*ast.StructType // by package and name
	said    map[string]string          // the comments on them
	plain   map[string]string          // other types: what they are in JSON
	words   map[string]string          // constants that are texts
	seen    []string                   // types in the order in which they were named
}

func (tree *sourceTree) shapes() *shapes {
	s := &shapes{structs: map[string]*ast.StructType{}, said: map[string]string{}, plain: map[string]string{}, words: map[string]string{}}
	for _, f := range tree.sources {
		if f.test ||
			!slices.Contains([]string{"node/portable/api", "store/spec", "cmd/meshnode/cli", "cmd/meshnode/deploy/planning",
				"cmd/meshnode/deploy/rollout",
				"cmd/meshnode/restore"},
				f.dir) {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GenDecl:
				if len(n.Specs) == 1 && n.Tok == token.TYPE {
					s.said[f.file.Name.Name+"."+n.Specs[0].(*ast.TypeSpec).Name.Name] = oneLine(n.Doc.Text())
				}
			case *ast.TypeSpec:
				name := f.file.Name.Name + "." + n.Name.Name
				if st, ok := n.Type.(*ast.StructType); ok {
					s.structs[name] = st
				} else if id, ok := n.Type.(*ast.Ident); ok {
					s.plain[name] = id.Name
				}
			case *ast.ValueSpec:
				for i, name := range n.Names {
					if i < len(n.Values) && name.IsExported() {
						if v, ok := literal(n.Values[i]); ok {
							s.words[name.Name] = v
						}
					}
				}
			}
			return true
		})
	}
	return s
}

var (
	typeName = regexp.MustCompile(`\b(api|cli|planning|rollout|spec)\.\w+`)
	typeSaid = regexp.MustCompile(`^\w+ (is |are )?|: the shape scripts read[^.]*`)
	exported = regexp.MustCompile(`\b[A-Z]\w+\b`)
)

// jsonText is the table of verbs, and one table for each type that they print.
func (tree *sourceTree) jsonText(t *testing.T) string {
	s := tree.shapes()
	printing := map[string]bool{}
	each(tree, code, func(f source, c *ast.CallExpr) {
		if sel, ok := c.Fun.(*ast.SelectorExpr); ok && f.dir == "cmd/meshnode/cli" &&
			(sel.Sel.Name == "printJSON" || sel.Sel.Name == "Encode") {
			printing[path.Base(f.path)] = true
		}
	})
	delete(printing, "console.go")
	for name := range printing {
		if _, ok := printed[name]; !ok {
			t.Errorf("cmd/meshnode/cli/%s prints JSON, and is not in the table of what is printed", name)
		}
	}
	var b strings.Builder
	b.WriteString("| command | prints |\n| --- | --- |\n")
	for _, all := range slices.Sorted(maps.Values(printed)) {
		if all == "" {
			continue
		}
		for line := range strings.SplitSeq(all, "; ") {
			verb, what, _ := strings.Cut(line, ": ")
			fmt.Fprintf(&b, "| %s | %s |\n", verb, typeName.ReplaceAllStringFunc(what, s.link))
		}
	}
	for i := 0; i < len(s.seen); i++ {
		st := s.structs[s.seen[i]]
		if st == nil {
			t.Fatalf("there is no type %s", s.seen[i])
		}
		fmt.Fprintf(&b, "\n### %s\n\n", title(s.seen[i]))
		if said := s.readable(typeSaid.ReplaceAllString(s.said[s.seen[i]], ""), st); said != "" {
			b.WriteString(upper(said) + "\n\n")
		}
		b.WriteString("| field | type | |\n| --- | --- | --- |\n")
		s.fields(&b, s.seen[i], st)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// title is the heading of a type. What the configuration holds is told from what is said of it.
func title(name string) string {
	pkg, short, _ := strings.Cut(name, ".")
	if pkg == "spec" && short != "App" {
		return "App: " + short
	}
	return upper(short)
}

func upper(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func (s *shapes) link(name string) string {
	if !slices.Contains(s.seen, name) {
		s.seen = append(s.seen, name)
	}
	return fmt.Sprintf("[%s](#%s)", title(name), anchor(title(name)))
}

func (s *shapes) fields(b *strings.Builder, name string, st *ast.StructType) {
	pkg, _, _ := strings.Cut(name, ".")
	for _, f := range st.Fields.List {
		if len(f.Names) == 0 { // its fields are the outer one's
			inner := qualified(pkg, f.Type)
			s.fields(b, inner, s.structs[inner])
			continue
		}
		key := keyOf(f)
		if key == "" {
			continue
		}
		kind := s.kind(pkg, f.Type)
		if strings.Contains(f.Tag.Value, ",omit") {
			kind += ", or missing"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", key, kind, s.about(name, key, f, st))
	}
}

// reworded are comments that only make sense where they stand in the source.
var reworded = map[string]string{
	"Caller.via":               "how the request came: `socket`, `remote` (a certificate) or `peer`",
	"AppStatus.listen":         "client addresses, given and learned; of datagrams with `/udp` behind them",
	"WorkerStatus.connections": "open now, with connections that the worker accepted by itself",
	"Admission.version":        "version of meshnode that it runs",
	"pm2Worker.pm_id":          "the app's id, which commands accept",
	"App.namespace":            "the app's group, which commands accept instead of a name; empty for none",
	"AppStatus.id":             "stable while the app exists; commands accept it instead of the name",
	"Health.path": "the HTTP path that must return 200 to 399; empty for no check. In mode cluster each worker is " +
		"asked directly",
	"Rules.headers":    "changes to response headers: `Name: value` sets one, `Name:` removes it, `+Name: value` adds one",
	"Location.headers": "changes to response headers, as for the app",
	"AuditEntry.route": "method and path, such as `POST /v1/apps/{app}/scale`",
}

// about is the comment on a field.
func (s *shapes) about(in, key string, f *ast.Field, st *ast.StructType) string {
	_, short, _ := strings.Cut(in, ".")
	if text, ok := reworded[short+"."+key]; ok {
		return text
	}
	text := oneLine(f.Doc.Text() + " " + f.Comment.Text())
	for _, verb := range []string{" is ", " are "} {
		text = strings.TrimPrefix(text, f.Names[0].Name+verb)
	}
	if text == "" {
		return usual(short, key)
	}
	return strings.ReplaceAll(s.readable(text, st), "|", `\|`)
}

// readable has the values of constants and the keys of fields in place of the names that the source has for them.
func (s *shapes) readable(text string, st *ast.StructType) string {
	names := map[string]string{}
	for _, f := range st.Fields.List {
		for _, name := range f.Names {
			names[name.Name] = keyOf(f)
		}
	}
	delete(names, "PM2") // which is also a program
	text = exported.ReplaceAllStringFunc(text, func(word string) string {
		if v, ok := s.words[word]; ok {
			return "`" + v + "`"
		}
		if key := names[word]; key != "" {
			return "`" + key + "`"
		}
		return word
	})
	return strings.NewReplacer("nil = ", "missing = ", "App.Env", "`env`", "App.Workers", "`workers`", "; see Sealed", "").Replace(text)
}

// keyOf is the name of a field in JSON or "".
func keyOf(f *ast.Field) string {
	if f.Tag == nil {
		return ""
	}
	text, _ := strconv.Unquote(f.Tag.Value)
	key, _, _ := strings.Cut(reflect.StructTag(text).Get("json"), ",")
	return strings.TrimPrefix(key, "-")
}

func qualified(pkg string, e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return pkg + "." + e.Name
	case *ast.SelectorExpr:
		return e.X.(*ast.Ident).Name + "." + e.Sel.Name
	}
	return ""
}

// kind is what a Go type is in JSON.
func (s *shapes) kind(pkg string, e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StarExpr:
		return s.kind(pkg, e.X)
	case *ast.ArrayType:
		if id, ok := e.Elt.(*ast.Ident); ok && id.Name == "byte" {
			return "text, base64"
		}
		return "list of " + plural(s.kind(pkg, e.Elt))
	case *ast.MapType:
		return "object of " + plural(s.kind(pkg, e.Value))
	}
	name := qualified(pkg, e)
	_, short, _ := strings.Cut(name, ".")
	switch {
	case name == "time.Time":
		return "time"
	case s.structs[name] != nil:
		return s.link(name)
	case s.plain[name] != "":
		return s.kind(pkg, ast.NewIdent(s.plain[name]))
	case short == "string":
		return "text"
	case short == "bool":
		return "true or false"
	}
	return "number"
}

func plural(kind string) string {
	if strings.HasSuffix(kind, ")") { // a link
		return kind
	}
	return kind + "s"
}

// countText lists the metrics that are read from plain numbers, as telemetry.Total and telemetry.Gauge make them.
func (tree *sourceTree) countText() string {
	rows := map[string]string{}
	each(tree, code, func(f source, c *ast.CallExpr) {
		pkg, made, ok := named(importsOf(f), c.Fun)
		if !ok ||
			pkg != module+"/node/telemetry" ||
			(made != "Total" && made != "Gauge") {
			return
		}
		name, _ := literal(c.Args[0])
		help, _ := literal(c.Args[1])
		kind := "gauge"
		if made == "Total" {
			kind = "counter"
		}
		rows[name] = fmt.Sprintf("| `meshnode_%s` | %s | %s |\n", name, kind, help)
	})
	var b strings.Builder
	b.WriteString("| metric | type | |\n| --- | --- | --- |\n")
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		b.WriteString(rows[name])
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// gauges are the constants of metrics.go that name no counter, and the series that they become.
var gauges = map[string]string{
	"mesh_members": "", "mesh_links_up": "", "store_index": "", "store_leader": "",
	"store_apply": "store_apply_seconds", "output_gzip_in": "output_gzip_in_bytes_total", "output_gzip_out": "output_gzip_out_bytes_total",
}

// metricPrefixes lists the packages whose metrics do not begin with their name.
var metricPrefixes = map[string]string{
	"node/workers/logs": "output", "balancer/tcp": "proxy", "balancer/udp": "datagram", "mesh/peerport": "mux",
}

// kindSaid is what a comment says of a metric that has a column of its own.
var kindSaid = regexp.MustCompile(`^(counter|gauge)(: |, )`)

// unsaid are those whose comment is that of their group, or says less than people need.
var unsaid = map[string]string{
	"quorum_changes":  "voter changes that the leader made",
	"quorum_failed":   "voter changes that failed",
	"mesh_members":    "servers, by label `status`: alive, suspect, failed or left",
	"mesh_refused":    "what gossip refused, by label `reason`",
	"mux_refused":     "streams of the peer port closed before they were given to a listener, by label `reason`",
	"mux_dial_failed": "TCP connections on which our handshake failed, by label `protocol`",
}

// eventText lists the metrics that are sent as something happens: the constants of each metrics.go with their comments.
func (tree *sourceTree) eventText(t *testing.T) string {
	var rows []string
	each(tree, code, func(f source, d *ast.GenDecl) {
		if path.Base(f.path) != "metrics.go" || (d.Tok != token.CONST && d.Tok != token.VAR) {
			return
		}
		for _, sp := range d.Specs {
			v := sp.(*ast.ValueSpec)
			if !strings.HasPrefix(v.Names[0].Name, "metric") || len(v.Values) != 1 {
				continue
			}
			name, ok := literal(v.Values[0])
			name = cmp.Or(metricPrefixes[f.dir], f.file.Name.Name) + "_" + name
			if list, is := v.Values[0].(*ast.CompositeLit); is {
				var parts []string
				for _, e := range list.Elts {
					part, _ := literal(e)
					parts = append(parts, part)
				}
				name, ok = strings.Join(parts, "_"), true
			}
			said := oneLine(v.Comment.Text())
			if said == "" && len(d.Specs) == 1 {
				said = strings.TrimPrefix(oneLine(d.Doc.Text()), v.Names[0].Name+" counts ")
			}
			said = cmp.Or(unsaid[name], kindSaid.ReplaceAllString(said, ""))
			if !ok || said == "" {
				t.Errorf("%s: nobody says what %s is", f.path, name)
			}
			series, plain := gauges[name]
			kind := "counter"
			switch {
			case series == "" && plain:
				series, kind = name, "gauge"
			case series == "":
				series = name + "_total"
			case strings.HasSuffix(series, "_seconds"):
				kind = "summary"
			}
			rows = append(rows, fmt.Sprintf("| `meshnode_%s` | %s | %s |", series, kind, upper(strings.TrimSuffix(said, "."))+"."))
		}
	})
	return "| metric | type | |\n| --- | --- | --- |\n" + strings.Join(rows, "\n")
}
