package secretfile

import (
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// Every format is parsed into a tree of object, []any, literal and nil (an unknown value). For JavaScript, a []any can also hold
// alternatives, such as the branches of a ? b : c, so nested lists are treated as one flat list.
type object = map[string]any

// literal is a string or a number, and the file that it appears in.
type literal struct{ text, file string }

// Keys whose values are secret.
const (
	secretEnvKey = "secret_env"
	basicAuthKey = "basic_auth"
)

// Limits on a tree walk. JavaScript variables can create cycles.
const (
	maxDepth = 128
	maxSteps = 1_000_000
)

type findings struct {
	isApp   bool
	secrets []literal // in clear text
}

// withSource replaces, in place, each string in decoded data with a literal attributed to file.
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

// walker traverses a tree, up to maxDepth and maxSteps, and collects its secrets.
type walker struct {
	steps, depth int
	appKeys      map[string]bool // valid keys of an app; built on first use
	secrets      []literal
}

// forEach calls visit for a value, or for each item of a list.
func (w *walker) forEach(tree any, visit func(item any)) {
	if w.steps += visitCost(tree); w.steps > maxSteps || w.depth > maxDepth {
		return
	}
	w.depth++
	if items, ok := tree.([]any); ok {
		for _, item := range items {
			w.forEach(item, visit)
		}
	} else if tree != nil {
		visit(tree)
	}
	w.depth--
}

func visitCost(tree any) int {
	switch v := tree.(type) {
	case object:
		return 1 + len(v)
	case literal:
		return 1 + len(v.text)/16
	}
	return 1
}

// anyObject reports whether tree is an object that passes test, or a list that contains one.
func (w *walker) anyObject(tree any, test func(object) bool) (found bool) {
	w.forEach(tree, func(item any) {
		o, ok := item.(object)
		found = found || (ok && test(o))
	})
	return found
}

func inspectData(tree any) findings {
	var w walker
	isApp := w.isAppFile(tree)
	w.collectSecrets(tree, isApp)
	return findings{isApp, w.secrets}
}

// inspectScript classifies a script by its exports. Functions may compute the exports, so in an app file every object literal is searched.
// loadable means that the script is named like an app file.
func inspectScript(m module, loadable bool) findings {
	var w walker
	hasApps := w.anyObject(m.exports, func(o object) bool { _, ok := o["apps"]; return ok })
	isApp := w.isAppFile(m.exports) ||
		(loadable && hasApps && w.anyObject(m.objects, hasProgram)) ||
		((hasApps || (loadable && m.hasExports)) &&
			w.anyObject(m.objects, w.isApp))
	w.collectSecrets(m.exports, isApp)
	if isApp || loadable {
		w.collectSecrets(m.objects, isApp)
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

// isAppList reports whether the value of an "apps" key holds apps. An object there may be one app, or just part of a translation file.
func (w *walker) isAppList(tree any) bool {
	if o, ok := tree.(object); ok {
		return w.isApp(o) ||
			(hasProgram(o) && w.countKnownKeys(o) == len(o) && len(o) > 1)
	}
	return w.anyObject(tree, hasProgram)
}

// findProgram returns the script, folder or address that an app runs, serves or connects to. text is empty if it is not a literal.
func findProgram(o object) (text string, ok bool) {
	for key, value := range o {
		if _, isObject := value.(object); !isObject && appfile.IsProgramKey(appfile.NormalizeKey(key)) {
			l, isLiteral := value.(literal)
			if isLiteral && isProgramValue(o, appfile.NormalizeKey(key), l.text) {
				return l.text, true
			}
			ok = ok || !isLiteral
		}
	}
	return "", ok
}

// isProgramValue distinguishes an app's root and connect from the same keys in site data, such as a base URL path or a translated word.
func isProgramValue(o object, key, text string) bool {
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

func hasProgram(o object) bool { _, ok := findProgram(o); return ok }

// isStaticFolder reports whether o looks like an entry of PM2's "static" list.
func isStaticFolder(o object) bool {
	return o[basicAuthKey] != nil || (o["path"] != nil && o["port"] != nil)
}

// isApp reports whether an object outside a list of apps is an app. A few matching keys are not enough: { name: 'Greek', script: 'Grek' }
// is site data, and a translation file may use any word as a key. Some keys are conclusive; with a merely typical key, most keys must be
// valid app keys; otherwise all must be.
func (w *walker) isApp(o object) bool {
	text, ok := findProgram(o)
	if !ok {
		return false
	}
	hasTypicalKey := false
	for key, value := range o {
		l, isLiteral := value.(literal)
		_, isObject := value.(object)
		switch key = appfile.NormalizeKey(key); {
		case key == "exec_mode", key == secretEnvKey &&
			!isLiteral, key == basicAuthKey && (!isLiteral || userPassword.MatchString(l.text)),
			key == "env" &&
				isObject &&
				text != "" &&
				o["script"] != nil:
			return true
		case key == "env" || strings.HasPrefix(key, "env_"):
			hasTypicalKey = hasTypicalKey || (text != "" && !isLiteral)
		default:
			hasTypicalKey = hasTypicalKey || slices.Contains([]string{"instances", "interpreter", "hosts", "locations", "spa"}, key) ||
				(key == basicAuthKey && !strings.Contains(l.text, " ")) // the name of a file
		}
	}
	known := w.countKnownKeys(o)
	if hasTypicalKey {
		return 2*known > len(o)
	}
	return known == len(o) && strings.ContainsAny(text, "./") && len(o) > 2 // a name and a script alone reveal nothing
}

// userPassword matches user:password, but not a sentence with a colon.
var userPassword = regexp.MustCompile(`^[^\s:]+:\S`)

func (w *walker) countKnownKeys(o object) (count int) {
	for key := range o {
		if key = appfile.NormalizeKey(key); w.isKnownKey(key) || strings.HasPrefix(key, "env_") {
			count++
		}
	}
	return count
}

func (w *walker) isKnownKey(key string) bool {
	if w.appKeys == nil {
		w.appKeys = make(map[string]bool)
		for _, option := range appfile.Options() {
			for name := range strings.FieldsSeq(option.Keys) {
				group, _, _ := strings.Cut(name, ".")
				w.appKeys[group] = true
			}
		}
	}
	return w.appKeys[key]
}

// urlWithReference matches a URL whose password is a ${NAME} reference to a shell variable.
var urlWithReference = regexp.MustCompile(`^[\w+]+://[^:/@]*:\$\{\w+\}@[^?]*$`)

// passwordFlag finds the password among the arguments of pm2 serve.
var passwordFlag = regexp.MustCompile(`-basic-auth-password[= ]+["']?([^\s"']+)`)

// collectSecrets gathers all secrets in tree, regardless of which apps and environments are in use. Other formats, such as OpenAPI, also
// have a basic_auth key, so passwords are collected only from app files.
func (w *walker) collectSecrets(tree any, inAppFile bool) {
	w.anyObject(tree, func(o object) bool {
		for key, value := range o {
			switch name := appfile.NormalizeKey(key); {
			case name == secretEnvKey:
				w.anyObject(value, func(variables object) bool { w.eachLiteral(variables, w.addSecret); return false })
			case !inAppFile && name == "properties": // a JSON schema only describes keys
			case !inAppFile:
				w.collectSecrets(value, false)
			case name == basicAuthKey:
				w.collectPasswords(value)
			case strings.EqualFold(key, spec.BasicAuthPassword), name == "basic_auth_password":
				w.eachLiteral(value, w.addSecret)
			case name == "args", appfile.IsProgramKey(name):
				w.collectArguments(value)
			default:
				w.collectSecrets(value, true)
			}
		}
		return false
	})
}

// collectPasswords reads the value of basic_auth: an object of users, lines of user:password, or the name of a file.
func (w *walker) collectPasswords(value any) {
	addPassword := func(password literal) {
		if !spec.IsHashed(strings.ReplaceAll(password.text, "$$", "$")) {
			w.addSecret(password)
		}
	}
	w.forEach(value, func(item any) {
		switch v := item.(type) {
		case literal:
			if user, password, ok := strings.Cut(v.text, ":"); ok && !strings.Contains(user, "/") {
				addPassword(literal{password, v.file})
			}
		case object:
			_, hasPassword := v["password"]
			for user, password := range v {
				if user != "username" || !hasPassword { // PM2's "static" entries use { username, password }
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
			w.addSecret(literal{match[1], word.file})
		} else if strings.HasSuffix(previous, "-basic-auth-password") && !strings.HasPrefix(word.text, "-") {
			w.addSecret(word)
		}
		previous = word.text
	})
}

func (w *walker) eachLiteral(tree any, visit func(literal)) {
	w.forEach(tree, func(item any) {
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

func (w *walker) addSecret(secret literal) {
	if secret.text != "" && secret.text != spec.Masked && !spec.IsPlaceholder(secret.text) &&
		!urlWithReference.MatchString(secret.text) &&
		!strings.HasPrefix(secret.text, spec.SealedPrefix) {
		w.secrets = append(w.secrets, secret)
	}
}
