package secretfile

import (
	"path"
	"reflect"
	"slices"
	"strings"

	"meshnode/node/text/plaintext"
)

// maxImports is how many files are read for one script (count).
const maxImports = 64

// module is what can be known of a script without running it.
type module struct {
	exports    any
	hasExports bool  // also where their value is unknown
	objects    []any // every object that is written in it
}

// importer reads the files that a script imports from its project.
type importer struct {
	read    ReadFunc // nil = imports are unknown
	exports map[string]any
	texts   int // calls of loadText
	depth   int // of the imported script that is being read; 0 = none is
}

// load returns what a file exports, which the script at from names as require does.
func (i *importer) load(from, name string) any {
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
	i.exports[base] = nil // files may import each other
	for _, file := range []string{base, base + ".js", base + ".json", base + "/index.js", base + "/index.json"} {
		text, err := i.read(file)
		if err != nil {
			continue
		}
		if text = plaintext.Of(text); data(ending(file)) {
			tree, _ := decode(ending(file), text) // what is broken exports nothing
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

// loadText returns the text of a file that the script at from reads. The script's folder stands for the working directory.
func (i *importer) loadText(from, name string) any {
	if i.texts++; i.read == nil || path.IsAbs(name) || i.texts > maxImports {
		return nil
	}
	file := path.Join(path.Dir(from), name)
	text, err := i.read(file)
	if err != nil {
		return nil
	}
	if ending(file) == ".json" { // the script will parse it, and may use only a part
		if tree, err := decode(".json", plaintext.Of(text)); err == nil {
			return withSource(tree, file)
		}
	}
	return literal{strings.TrimSpace(string(text)), file}
}

// scriptReader follows the values of a script from its top to its end. It knows one scope, takes every branch, and passes
// over what it does not understand.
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
		r.next() // a bracket too many
	}
	last, isObject := self["exports"].(object)
	replaced := reflect.ValueOf(last).Pointer() != reflect.ValueOf(exports).Pointer()
	if len(exports) > 0 && replaced { // named exports beside a default one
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

// at reports whether the next token is one of these symbols or names.
func (r *scriptReader) at(texts ...string) bool {
	t := r.peek(0)
	return t.kind != literalToken && slices.Contains(texts, t.text)
}

// take is at, and consumes the token.
func (r *scriptReader) take(texts ...string) bool {
	found := r.at(texts...)
	if found {
		r.next()
	}
	return found
}

func (r *scriptReader) atClose() bool { return len(r.tokens) == 0 || r.at(")", "]", "}") }

// readStatements reads up to a closing bracket.
func (r *scriptReader) readStatements() {
	for !r.atClose() {
		r.readStatement()
	}
}

// readStatement consumes at least one token.
func (r *scriptReader) readStatement() {
	before := len(r.tokens)
	switch {
	case r.at("import") && r.peek(1).text != "(" && r.peek(1).text != ".":
		r.readImport()
	case r.take("export"):
		r.readExport()
	case r.take("const", "let", "var"):
		r.readDeclaration()
	case r.at("{"):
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
	if r.at("{") {
		if names := r.readNames(); r.take("=") {
			r.bind(names, r.readExpression())
		}
	}
}

// readNames reads { a, b: c, d as e }, and returns the key for each new name.
func (r *scriptReader) readNames() map[string]string {
	names := make(map[string]string)
	for r.next(); !r.atClose(); r.take(",") {
		key := r.next().text
		if r.take(":", "as") && r.peek(0).kind == nameToken {
			names[r.next().text] = key
		} else {
			names[key] = key
		}
		r.skipItem()
	}
	r.next()
	return names
}

// skipItem reads the rest of an item of a list, up to its comma.
func (r *scriptReader) skipItem() {
	if r.depth++; r.depth < maxDepth {
		for !r.atClose() && !r.at(",") {
			r.readStatement()
		}
	}
	r.depth--
}

func (r *scriptReader) bind(names map[string]string, value any) {
	for name, key := range names {
		r.variables[name] = r.member(value, literal{text: key})
	}
}

func (r *scriptReader) readImport() {
	r.next()
	var whole []string
	var names map[string]string
	for !r.atClose() && r.peek(0).kind != literalToken {
		switch {
		case r.at("{"):
			names = r.readNames()
		case !r.take("*", "as", "from", ","):
			whole = append(whole, r.next().text)
		}
	}
	exports := r.importer.load(r.file, r.next().text)
	for _, name := range whole {
		r.variables[name] = exports
	}
	r.bind(names, exports)
}

func (r *scriptReader) readExport() {
	self, _ := r.variables["module"].(object)
	exports, _ := r.variables["exports"].(object)
	switch {
	case self == nil || exports == nil: // the script has other uses for these names
	case r.take("default"):
		self["exports"] = r.readExpression()
	case r.take("const", "let", "var"):
		name := r.peek(0).text
		exports[name] = r.readExpression()
	case r.at("{"):
		for name, variable := range r.readNames() {
			if name == "default" {
				self["exports"] = r.variables[variable]
			} else {
				exports[name] = r.variables[variable]
			}
		}
	}
}
