package secretfile

import (
	"path"
	"reflect"
	"slices"
	"strings"

	"meshnode/node/portable/text/plaintext"
)

// maxImports limits the number of files read for one script.
const maxImports = 64

// module is the result of analyzing a JavaScript file without running it.
type module struct {
	exports    any
	hasExports bool  // true even if the exported value is unknown
	objects    []any // every object literal in the file
}

// importer reads the files that a script imports from its project.
type importer struct {
	read      ReadFunc // if nil, imports are not followed
	exports   map[string]any
	textLoads int // number of loadText calls
	depth     int // import nesting; 0 in the top-level script
}

// loadModule returns the result of require(name) in the script at from. Only relative names are resolved.
func (i *importer) loadModule(from, name string) any {
	if i.read == nil || !strings.HasPrefix(name, ".") {
		return nil
	}
	base := path.Join(path.Dir(from), name)
	if exports, ok := i.exports[base]; ok || len(i.exports) >= maxImports {
		return exports
	}
	if i.exports == nil {
		i.exports = make(map[string]any)
	}
	i.exports[base] = nil // breaks import cycles
	for _, file := range []string{base, base + ".js", base + ".json", base + "/index.js", base + "/index.json"} {
		text, err := i.read(file)
		if err != nil {
			continue
		}
		if text = plaintext.ToUTF8(text); isDataExt(fileExt(file)) {
			tree, _ := decodeData(fileExt(file), text) // a malformed file exports nothing
			i.exports[base] = withSource(tree, file)
		} else {
			i.depth++
			i.exports[base] = readScript(file, text, i).exports
			i.depth--
		}
		break
	}
	return i.exports[base]
}

// loadText returns the result of readFileSync(name) in the script at from, assuming that the script's folder is the working directory.
func (i *importer) loadText(from, name string) any {
	if i.textLoads++; i.read == nil || path.IsAbs(name) || i.textLoads > maxImports {
		return nil
	}
	file := path.Join(path.Dir(from), name)
	text, err := i.read(file)
	if err != nil {
		return nil
	}
	if fileExt(file) == ".json" { // the script will parse it, and may use only a part
		if tree, err := decodeData(".json", plaintext.ToUTF8(text)); err == nil {
			return withSource(tree, file)
		}
	}
	return literal{strings.TrimSpace(string(text)), file}
}

// scriptReader tracks the values in a script in a single pass. It uses one scope, takes every branch, and skips unsupported syntax.
type scriptReader struct {
	walker    walker
	file      string
	tokens    []token
	importer  *importer
	variables object
	objects   []any
	depth     int
}

func readScript(file string, text []byte, imports *importer) module {
	exports := object{}
	self := object{"exports": exports}
	r := scriptReader{file: file, tokens: tokenize(string(text)), importer: imports,
		variables: object{"module": self, "exports": exports, "__dirname": literal{".", file}}}
	for len(r.tokens) > 0 {
		r.readStatements()
		r.next() // skip an unmatched closing bracket
	}
	last, isObject := self["exports"].(object)
	replaced := reflect.ValueOf(last).Pointer() != reflect.ValueOf(exports).Pointer()
	if len(exports) > 0 && replaced { // named exports as well as a default export
		return module{[]any{self["exports"], exports}, true, r.objects}
	}
	return module{self["exports"], !isObject || len(last) > 0, r.objects}
}

func (r *scriptReader) peek(n int) token {
	if n >= len(r.tokens) {
		return token{}
	}
	return r.tokens[n]
}

func (r *scriptReader) next() token {
	t := r.peek(0)
	r.tokens = r.tokens[min(1, len(r.tokens)):]
	return t
}

func (r *scriptReader) nextIs(texts ...string) bool {
	t := r.peek(0)
	return t.kind != literalToken && slices.Contains(texts, t.text)
}

func (r *scriptReader) consumeIf(texts ...string) bool {
	found := r.nextIs(texts...)
	if found {
		r.next()
	}
	return found
}

func (r *scriptReader) atClose() bool { return len(r.tokens) == 0 || r.nextIs(")", "]", "}") }

func (r *scriptReader) readStatements() {
	for !r.atClose() {
		r.readStatement()
	}
}

// readStatement consumes at least one token.
func (r *scriptReader) readStatement() {
	before := len(r.tokens)
	switch {
	case r.nextIs("import") && r.peek(1).text != "(" && r.peek(1).text != ".":
		r.readImport()
	case r.consumeIf("export"):
		r.readExport()
	case r.consumeIf("const", "let", "var"):
		r.readDeclaration()
	case r.nextIs("{"):
		r.readBlock()
	default:
		r.readExpression()
	}
	if len(r.tokens) == before {
		r.next()
	}
}

func (r *scriptReader) readBlock() {
	r.next()
	if r.depth++; r.depth < maxDepth {
		r.readStatements()
		r.next()
	}
	r.depth--
}

// readDeclaration reads { a, b: c } = value. A plain name = value is an expression.
func (r *scriptReader) readDeclaration() {
	if r.nextIs("{") {
		if names := r.readNames(); r.consumeIf("=") {
			r.bindNames(names, r.readExpression())
		}
	}
}

// readNames reads { a, b: c, d as e }, and maps each bound name to its source key.
func (r *scriptReader) readNames() map[string]string {
	names := make(map[string]string)
	for r.next(); !r.atClose(); r.consumeIf(",") {
		key := r.next().text
		if r.consumeIf(":", "as") && r.peek(0).kind == nameToken {
			names[r.next().text] = key
		} else {
			names[key] = key
		}
		r.skipItem()
	}
	r.next()
	return names
}

func (r *scriptReader) skipItem() {
	if r.depth++; r.depth < maxDepth {
		for !r.atClose() && !r.nextIs(",") {
			r.readStatement()
		}
	}
	r.depth--
}

func (r *scriptReader) bindNames(names map[string]string, value any) {
	for name, key := range names {
		r.variables[name] = r.evalMember(value, literal{text: key})
	}
}

func (r *scriptReader) readImport() {
	r.next()
	var moduleNames []string
	var names map[string]string
	for !r.atClose() && r.peek(0).kind != literalToken {
		switch {
		case r.nextIs("{"):
			names = r.readNames()
		case !r.consumeIf("*", "as", "from", ","):
			moduleNames = append(moduleNames, r.next().text)
		}
	}
	exports := r.importer.loadModule(r.file, r.next().text)
	for _, name := range moduleNames {
		r.variables[name] = exports
	}
	r.bindNames(names, exports)
}

func (r *scriptReader) readExport() {
	self, _ := r.variables["module"].(object)
	exports, _ := r.variables["exports"].(object)
	switch {
	case self == nil || exports == nil: // the script has reassigned module or exports
	case r.consumeIf("default"):
		self["exports"] = r.readExpression()
	case r.consumeIf("const", "let", "var"):
		name := r.peek(0).text
		exports[name] = r.readExpression()
	case r.nextIs("{"):
		for name, variable := range r.readNames() {
			if name == "default" {
				self["exports"] = r.variables[variable]
			} else {
				exports[name] = r.variables[variable]
			}
		}
	}
}
