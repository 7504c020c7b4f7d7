package secretfile

import (
	"maps"
	"path"
	"slices"
	"strconv"

	"meshnode/node/appfile"
)

// readExpression returns the values that an expression may have, as far as the script spells them out.
func (r *scriptReader) readExpression() any {
	r.depth++
	defer func() { r.depth-- }()
	if r.depth >= maxDepth {
		return nil
	}
	// The app needs a module that it shares with its app file. Node.js tells if the default of a variable there is in use.
	ignoresDefault := r.importer.depth > 0 && r.at("process")
	value := r.readSum()
	for {
		switch {
		case ignoresDefault && r.take("||", "??"):
			r.readSum()
		case r.take("||", "??"):
			value = either(value, r.readSum())
		case r.take("&&"):
			value = r.readSum()
		case r.take("===", "!==", "==", "!=", "<", ">", "<=", ">=", "-", "*", "/", "%", "|", "&", "in", "instanceof"):
			r.readSum()
			value = nil
		case r.take("?"):
			value = r.readExpression()
			r.take(":")
			return either(value, r.readExpression())
		default:
			return value
		}
	}
}

func either(a, b any) any {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return []any{a, b}
}

// readSum joins strings. The fixed parts around an unknown value are no secret, as in 'redis://:' + process.env.PASSWORD.
func (r *scriptReader) readSum() any {
	var joined literal
	var variables any
	for count, known := 0, true; ; count++ {
		fixed := r.peek(0).kind == literalToken || r.at("__dirname")
		value := r.readOperand()
		more := r.take("+")
		if count == 0 && !more {
			return value
		}
		part, isLiteral := value.(literal)
		if known = known && isLiteral && part.file == r.file; known {
			joined = literal{clip(clip(joined.text) + clip(part.text)), r.file}
		}
		if !fixed {
			variables = either(variables, value)
		}
		switch {
		case !more && known:
			return joined
		case !more:
			return variables
		}
	}
}

// clip bounds the memory of joined strings. Their beginning tells a password from a hash.
func clip(text string) string { return text[:min(len(text), 256)] }

// readOperand reads a value with the keys, calls and the assignment that follow it.
func (r *scriptReader) readOperand() any {
	for r.at("await", "new", "async", "return", "typeof", "!") {
		r.next()
	}
	var owner any = r.variables
	name := r.peek(0).text
	value := r.readPrimary()
	for {
		switch {
		case r.at(".", "?.") && r.peek(1).kind == nameToken:
			r.next()
			owner, name = value, r.next().text
			value = r.member(owner, literal{text: name})
		case r.take("?."):
		case r.at("["):
			key := r.readGroup()
			l, _ := key.(literal)
			owner, name, value = value, l.text, r.member(value, key)
		case r.at("("):
			value = r.call(value, name, r.readItems())
		case r.take("=>"): // a function stands for its result
			if !r.at("{") {
				return r.readExpression()
			}
			r.readBlock()
			return nil
		case r.take("="):
			return r.assign(owner, name, r.readExpression())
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
	case r.at("("):
		return r.readGroup()
	case r.at("["):
		return r.readItems()
	case r.at("{"):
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
	for r.next(); !r.atClose(); r.take(",") {
		before := len(r.tokens)
		r.take("...")
		items = append(items, r.readExpression())
		if r.skipItem(); len(r.tokens) == before && !r.at(",") { // nested too deeply
			r.next()
		}
	}
	r.next()
	return items
}

func (r *scriptReader) readObject() object {
	o := object{}
	for r.next(); !r.atClose(); r.take(",") {
		if r.take("...") {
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
	case r.at("["):
		key = "[" + strconv.Itoa(len(o)) + "]" // for a key that is unknown
		if computed, ok := r.readGroup().(literal); ok {
			key = computed.text
		}
	case r.peek(0).kind == symbolToken:
		r.next()
		return
	default:
		key = r.next().text
	}
	if r.take(":") {
		o[key] = either(o[key], r.readExpression())
	} else {
		o[key] = r.variables[key]
	}
}

// member returns owner[key]. An unknown key may be any of an object's, and a method of a string gives that string.
func (r *scriptReader) member(owner, key any) (value any) {
	name, known := key.(literal)
	if _, isList := owner.([]any); isList {
		if _, err := strconv.Atoi(name.text); err == nil || slices.Contains([]string{"filter", "concat", "join"}, name.text) {
			return owner
		}
	}
	r.walker.each(owner, func(item any) {
		switch o, isObject := item.(object); {
		case !isObject:
			value = either(value, item)
		case known:
			value = either(value, o[name.text])
		default:
			value = either(value, slices.Collect(maps.Values(o)))
		}
	})
	return value
}

func (r *scriptReader) assign(owner any, name string, value any) any {
	r.walker.anyObject(owner, func(o object) bool {
		o[name] = value
		return false
	})
	if name != "exports" && !appfile.IsProgramKey(name) {
		r.objects = append(r.objects, object{name: value}) // the owner may be unknown, as in app.secret_env = { ... }
	}
	return value
}

// call returns the result of a call. The arguments of most functions name a value and are none, as in readSecret('DB').
func (r *scriptReader) call(function any, name string, args []any) any {
	first, named := literal{}, false
	if len(args) > 0 {
		first, named = args[0].(literal)
	}
	switch {
	case named && (name == "require" || name == "import"):
		return r.importer.load(r.file, first.text)
	case named && name == "readFileSync":
		return r.importer.loadText(r.file, first.text)
	case named && first.text == "." && (name == "join" || name == "resolve"):
		return joinPath(args)
	case slices.Contains([]string{"assign", "freeze", "concat", "parse", "stringify", "String", "defineConfig"}, name):
		return either(function, args)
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
		joined = literal{clip(path.Join(joined.text, clip(part.text))), part.file}
	}
	return literal{"./" + joined.text, joined.file}
}
