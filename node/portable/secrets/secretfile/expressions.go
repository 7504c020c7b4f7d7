package secretfile

import (
	"maps"
	"path"
	"slices"
	"strconv"

	"meshnode/node/portable/appfile"
)

// readExpression returns the possible values of a JavaScript expression, or nil if they cannot be determined statically.
func (r *scriptReader) readExpression() any {
	r.depth++
	defer func() { r.depth-- }()
	if r.depth >= maxDepth {
		return nil
	}
	// Ignore the fallback in process.env.X || 'default' in an imported module, which the app itself may need. Evaluation by Node.js shows
	// whether the fallback is used (see EvaluatedSecretFiles).
	ignoresDefault := r.importer.depth > 0 && r.nextIs("process")
	value := r.readConcat()
	for {
		switch {
		case ignoresDefault && r.consumeIf("||", "??"):
			r.readConcat()
		case r.consumeIf("||", "??"):
			value = eitherOf(value, r.readConcat())
		case r.consumeIf("&&"):
			value = r.readConcat()
		case r.consumeIf("===", "!==", "==", "!=", "<", ">", "<=", ">=", "-", "*", "/", "%", "|", "&", "in", "instanceof"):
			r.readConcat()
			value = nil
		case r.consumeIf("?"):
			value = r.readExpression()
			r.consumeIf(":")
			return eitherOf(value, r.readExpression())
		default:
			return value
		}
	}
}

func eitherOf(a, b any) any {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return []any{a, b}
}

// readConcat reads operands joined by +. Literal parts around an unknown value are not secret, as in 'redis://:' + process.env.PASSWORD.
func (r *scriptReader) readConcat() any {
	var joined literal
	var variables any
	for count, known := 0, true; ; count++ {
		fixed := r.peek(0).kind == literalToken || r.nextIs("__dirname")
		value := r.readOperand()
		more := r.consumeIf("+")
		if count == 0 && !more {
			return value
		}
		part, isLiteral := value.(literal)
		if known = known && isLiteral && part.file == r.file; known {
			joined = literal{truncateText(truncateText(joined.text) + truncateText(part.text)), r.file}
		}
		if !fixed {
			variables = eitherOf(variables, value)
		}
		switch {
		case !more && known:
			return joined
		case !more:
			return variables
		}
	}
}

// truncateText limits the memory used by concatenation. A prefix is enough to distinguish a password from a hash.
func truncateText(text string) string { return text[:min(len(text), 256)] }

// readOperand reads a value and any member accesses, calls or assignment that follow it.
func (r *scriptReader) readOperand() any {
	for r.nextIs("await", "new", "async", "return", "typeof", "!") {
		r.next()
	}
	var owner any = r.variables
	name := r.peek(0).text
	value := r.readPrimary()
	for {
		switch {
		case r.nextIs(".", "?.") && r.peek(1).kind == nameToken:
			r.next()
			owner, name = value, r.next().text
			value = r.evalMember(owner, literal{text: name})
		case r.consumeIf("?."):
		case r.nextIs("["):
			key := r.readGroup()
			l, _ := key.(literal)
			owner, name, value = value, l.text, r.evalMember(value, key)
		case r.nextIs("("):
			value = r.evalCall(value, name, r.readItems())
		case r.consumeIf("=>"): // treat an arrow function as its result
			if !r.nextIs("{") {
				return r.readExpression()
			}
			r.readBlock()
			return nil
		case r.consumeIf("="):
			return r.evalAssign(owner, name, r.readExpression())
		default:
			return value
		}
	}
}

func (r *scriptReader) readPrimary() any {
	switch t := r.peek(0); {
	case t.kind == literalToken:
		return literal{r.next().text, r.file}
	case t.kind == nameToken:
		return r.variables[r.next().text]
	case r.nextIs("("):
		return r.readGroup()
	case r.nextIs("["):
		return r.readItems()
	case r.nextIs("{"):
		return r.readObject()
	}
	return nil
}

// readGroup returns the last value between two brackets.
func (r *scriptReader) readGroup() any {
	if items := r.readItems(); len(items) > 0 {
		return items[len(items)-1]
	}
	return nil
}

// readItems reads a list or the arguments of a call, with its brackets.
func (r *scriptReader) readItems() []any {
	items := []any{}
	for r.next(); !r.atClose(); r.consumeIf(",") {
		before := len(r.tokens)
		r.consumeIf("...")
		items = append(items, r.readExpression())
		if r.skipItem(); len(r.tokens) == before && !r.nextIs(",") { // nested too deeply
			r.next()
		}
	}
	r.next()
	return items
}

func (r *scriptReader) readObject() object {
	o := object{}
	for r.next(); !r.atClose(); r.consumeIf(",") {
		if r.consumeIf("...") {
			r.walker.anyObject(r.readExpression(), func(spread object) bool {
				maps.Copy(o, spread)
				return false
			})
		} else {
			r.readProperty(o)
		}
		r.skipItem()
	}
	r.next()
	r.objects = append(r.objects, o)
	return o
}

func (r *scriptReader) readProperty(o object) {
	var key string
	switch {
	case r.nextIs("["):
		key = "[" + strconv.Itoa(len(o)) + "]" // placeholder for an unknown computed key
		if computed, ok := r.readGroup().(literal); ok {
			key = computed.text
		}
	case r.peek(0).kind == symbolToken:
		r.next()
		return
	default:
		key = r.next().text
	}
	if r.consumeIf(":") {
		o[key] = eitherOf(o[key], r.readExpression())
	} else {
		o[key] = r.variables[key]
	}
}

// evalMember returns owner[key]. An unknown key yields all of the object's values, and a method of a string yields the string itself.
func (r *scriptReader) evalMember(owner, key any) (value any) {
	name, known := key.(literal)
	if _, isList := owner.([]any); isList {
		if _, err := strconv.Atoi(name.text); err == nil || slices.Contains([]string{"filter", "concat", "join"}, name.text) {
			return owner
		}
	}
	r.walker.forEach(owner, func(item any) {
		switch o, isObject := item.(object); {
		case !isObject:
			value = eitherOf(value, item)
		case known:
			value = eitherOf(value, o[name.text])
		default:
			value = eitherOf(value, slices.Collect(maps.Values(o)))
		}
	})
	return value
}

func (r *scriptReader) evalAssign(owner any, name string, value any) any {
	r.walker.anyObject(owner, func(o object) bool {
		o[name] = value
		return false
	})
	if name != "exports" && !appfile.IsProgramKey(name) {
		r.objects = append(r.objects, object{name: value}) // the owner may be unknown, as in app.secret_env = { ... }
	}
	return value
}

// evalCall approximates the result of a call. Most arguments are dropped because they only name a value, as in readSecret('DB').
func (r *scriptReader) evalCall(function any, name string, args []any) any {
	first, isLiteral := literal{}, false
	if len(args) > 0 {
		first, isLiteral = args[0].(literal)
	}
	switch {
	case isLiteral && (name == "require" || name == "import"):
		return r.importer.loadModule(r.file, first.text)
	case isLiteral && name == "readFileSync":
		return r.importer.loadText(r.file, first.text)
	case isLiteral &&
		first.text == "." &&
		(name == "join" || name == "resolve"):
		return joinPath(args)
	case slices.Contains([]string{"assign", "freeze", "concat", "parse", "stringify", "String", "defineConfig"}, name):
		return eitherOf(function, args)
	}
	return function
}

// joinPath returns the result of path.join(__dirname, ...), if all its parts are known.
func joinPath(args []any) any {
	var joined literal
	for _, arg := range args {
		part, ok := arg.(literal)
		if !ok {
			return nil
		}
		joined = literal{truncateText(path.Join(joined.text, truncateText(part.text))), part.file}
	}
	return literal{"./" + joined.text, joined.file}
}
