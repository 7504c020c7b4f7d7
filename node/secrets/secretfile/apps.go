package secretfile

import (
	"regexp"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// Parsed data of every format is a tree of object, []any, literal, and nil for what is unknown. In JavaScript a []any also stands for
// alternatives, as of a ? b : c, so lists within lists count as one list.
type object = map[string]any

// literal is a text or a number, with the file in which it is written.
type literal struct{ text, file string }

// Keys whose values are secret.
const (
	secretEnvKey = "secret_env"
	basicAuthKey = "basic_auth"
)

// Bounds of a walk (counts). Variables of JavaScript can make a tree endless.
const (
	maxDepth = 128
	maxSteps = 1_000_000
)

// findings are what is known of a parsed file.
type findings struct {
	isApp   bool
	secrets []literal // in clear text
}

// withSource turns the strings of decoded data into literals of a file. It changes the tree.
func withSource(tree any, file string) any {
	switch v := tree.(type) {
	case string:
		return literal{v, file}
	case []any:
		for i, item := range v {
			v[i] = withSource(item, file)
		}
	case object:
		for key, item := range v {
			v[key] = withSource(item, file)
		}
	}
	return tree
}

// walker visits a tree within the bounds.
type walker struct {
	steps, depth int
	known        map[string]bool // the keys of an app; nil until they are needed
	secrets      []literal
}

// each calls visit for a value, or for each item of a list.
func (w *walker) each(tree any, visit func(item any)) {
	if w.steps += cost(tree); w.steps > maxSteps || w.depth > maxDepth {
		return
	}
	w.depth++
	if items, ok := tree.([]any); ok {
		for _, item := range items {
			w.each(item, visit)
		}
	} else if tree != nil {
		visit(tree)
	}
	w.depth--
}

// cost is how many steps the visit of a value counts for.
func cost(tree any) int {
	switch v := tree.(type) {
	case object:
		return 1 + len(v)
	case literal:
		return 1 + len(v.text)/16
	}
	return 1
}

// anyObject reports whether an object, or one in a list, passes a test.
func (w *walker) anyObject(tree any, test func(object) bool) (found bool) {
	w.each(tree, func(item any) {
		o, ok := item.(object)
		found = found || ok && test(o)
	})
	return found
}

func inspectData(tree any) findings {
	var w walker
	isApp := w.isAppFile(tree)
	w.collect(tree, isApp)
	return findings{isApp, w.secrets}
}

// inspectScript judges a script by what it exports. Functions may build that, so in an app file every object counts.
// A script is loadable if it has the name of an app file.
func inspectScript(m module, loadable bool) findings {
	var w walker
	hasApps := w.anyObject(m.exports, func(o object) bool { _, ok := o["apps"]; return ok })
	isApp := w.isAppFile(m.exports) || loadable && hasApps && w.anyObject(m.objects, hasProgram) ||
		(hasApps || loadable && m.hasExports) && w.anyObject(m.objects, w.isApp)
	w.collect(m.exports, isApp)
	if isApp || loadable {
		w.collect(m.objects, isApp)
	}
	return findings{isApp, w.secrets}
}

// isAppFile looks for apps where appfile.Load does: under apps, pm2 or static, in a bare list, or in the file as a whole.
func (w *walker) isAppFile(tree any) bool {
	return w.anyObject(tree, func(o object) bool {
		return w.isApp(o) || w.isAppList(o["apps"]) || w.anyObject(o["static"], isStaticFolder) ||
			w.isAppList(o["pm2"]) || w.isAppFile(o["pm2"])
	})
}

// isAppList judges the value of the key apps. It may be a single app, but also a section of a translation.
func (w *walker) isAppList(tree any) bool {
	if o, ok := tree.(object); ok {
		return w.isApp(o) || hasProgram(o) && w.countKnownKeys(o) == len(o) && len(o) > 1
	}
	return w.anyObject(tree, hasProgram)
}

// program returns what an app runs, serves or connects to.
func program(o object) (text string, ok bool) {
	for key, value := range o {
		if _, isObject := value.(object); !isObject && appfile.IsProgramKey(appfile.NormalizeKey(key)) {
			l, isLiteral := value.(literal)
			if isLiteral && namesProgram(o, appfile.NormalizeKey(key), l.text) {
				return l.text, true
			}
			ok = ok || !isLiteral
		}
	}
	return "", ok
}

// namesProgram tells an app's root and connect from those in a site's own data: the base path of its URLs, or a translated word.
func namesProgram(o object, key, text string) bool {
	switch key {
	case "connect":
		return strings.ContainsAny(text, "0123456789")
	case "root":
		for other := range o {
			if slices.Contains([]string{"hosts", "locations", "spa", basicAuthKey, secretEnvKey}, appfile.NormalizeKey(other)) {
				return true
			}
		}
		return !strings.HasPrefix(text, "/")
	}
	return true
}

func hasProgram(o object) bool { _, ok := program(o); return ok }

// isStaticFolder reports whether an object is an entry of PM2's key static.
func isStaticFolder(o object) bool {
	return o[basicAuthKey] != nil || o["path"] != nil && o["port"] != nil
}

// isApp reports whether an object that stands in no list of apps is an app. A few of an app's keys are not enough:
// { name: 'Greek', script: 'Grek' } is a site's data, and a translation may have any word as a key.
func (w *walker) isApp(o object) bool {
	text, ok := program(o)
	if !ok {
		return false
	}
	typical := false
	for key, value := range o {
		l, isLiteral := value.(literal)
		_, isObject := value.(object)
		switch key = appfile.NormalizeKey(key); {
		case key == "exec_mode", key == secretEnvKey && !isLiteral, key == basicAuthKey && (!isLiteral || login.MatchString(l.text)),
			key == "env" && isObject && text != "" && o["script"] != nil:
			return true
		case key == "env" || strings.HasPrefix(key, "env_"):
			typical = typical || text != "" && !isLiteral
		default:
			typical = typical || slices.Contains([]string{"instances", "interpreter", "hosts", "locations", "spa"}, key) ||
				key == basicAuthKey && !strings.Contains(l.text, " ") // the name of a file
		}
	}
	known := w.countKnownKeys(o)
	if typical {
		return 2*known > len(o)
	}
	return known == len(o) && strings.ContainsAny(text, "./") && len(o) > 2 // a name and a script alone reveal nothing
}

// login is user:password, and no sentence with a colon.
var login = regexp.MustCompile(`^[^\s:]+:\S`)

func (w *walker) countKnownKeys(o object) (count int) {
	for key := range o {
		if key = appfile.NormalizeKey(key); w.isKnownKey(key) || strings.HasPrefix(key, "env_") {
			count++
		}
	}
	return count
}

func (w *walker) isKnownKey(key string) bool {
	if w.known == nil {
		w.known = make(map[string]bool)
		for _, option := range appfile.Options() {
			for name := range strings.FieldsSeq(option.Keys) {
				group, _, _ := strings.Cut(name, ".")
				w.known[group] = true
			}
		}
	}
	return w.known[key]
}

// urlWithReference is an address whose password comes from the shell.
var urlWithReference = regexp.MustCompile(`^[\w+]+://[^:/@]*:\$\{\w+\}@[^?]*$`)

// passwordFlag finds the password among the arguments of pm2 serve.
var passwordFlag = regexp.MustCompile(`-basic-auth-password[= ]+["']?([^\s"']+)`)

// collect gathers the secrets of a whole tree, whichever apps and environments are in use. Other files have a key basic_auth
// too, as OpenAPI does, so passwords count in app files alone.
func (w *walker) collect(tree any, inAppFile bool) {
	w.anyObject(tree, func(o object) bool {
		for key, value := range o {
			switch name := appfile.NormalizeKey(key); {
			case name == secretEnvKey:
				w.anyObject(value, func(variables object) bool { w.eachLiteral(variables, w.add); return false })
			case !inAppFile && name == "properties": // a schema describes keys
			case !inAppFile:
				w.collect(value, false)
			case name == basicAuthKey:
				w.collectPasswords(value)
			case strings.EqualFold(key, spec.BasicAuthPassword), name == "basic_auth_password":
				w.eachLiteral(value, w.add)
			case name == "args", appfile.IsProgramKey(name):
				w.collectArguments(value)
			default:
				w.collect(value, true)
			}
		}
		return false
	})
}

// collectPasswords reads the value of basic_auth: an object of users, lines of user:password, or the name of a file.
func (w *walker) collectPasswords(value any) {
	addPassword := func(password literal) {
		if !spec.Hashed(strings.ReplaceAll(password.text, "$$", "$")) {
			w.add(password)
		}
	}
	w.each(value, func(item any) {
		switch v := item.(type) {
		case literal:
			if user, password, ok := strings.Cut(v.text, ":"); ok && !strings.Contains(user, "/") {
				addPassword(literal{password, v.file})
			}
		case object:
			_, hasPassword := v["password"]
			for user, password := range v {
				if user != "username" || !hasPassword { // the form of PM2's key static
					w.eachLiteral(password, addPassword)
				}
			}
		}
	})
}

func (w *walker) collectArguments(value any) {
	var previous string
	w.eachLiteral(value, func(word literal) {
		if match := passwordFlag.FindStringSubmatch(word.text); match != nil {
			w.add(literal{match[1], word.file})
		} else if strings.HasSuffix(previous, "-basic-auth-password") && !strings.HasPrefix(word.text, "-") {
			w.add(word)
		}
		previous = word.text
	})
}

func (w *walker) eachLiteral(tree any, visit func(literal)) {
	w.each(tree, func(item any) {
		switch v := item.(type) {
		case literal:
			visit(v)
		case object:
			for _, value := range v {
				w.eachLiteral(value, visit)
			}
		}
	})
}

func (w *walker) add(secret literal) {
	if secret.text != "" && secret.text != spec.Masked && !spec.IsPlaceholder(secret.text) &&
		!urlWithReference.MatchString(secret.text) &&
		!strings.HasPrefix(secret.text, spec.SealedPrefix) {
		w.secrets = append(w.secrets, secret)
	}
}
