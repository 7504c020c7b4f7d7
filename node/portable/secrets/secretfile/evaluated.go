package secretfile

import (
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/plaintext"
)

// minValueBytes is the minimum length of a value to search for. Shorter values occur in any file by chance.
const minValueBytes = 4

// EvaluatedSecretFiles returns the files in which Node.js found the secret variables and passwords of the JavaScript app file at path. It
// covers cases that PlainSecretFiles cannot follow: computed keys and names, and files such as .env.
//
// A value like "postgres" may occur in several files by chance. If a value is found in environ or in the app file itself, matches in other
// scripts and package.json are therefore ignored, since the app may need these files.
func EvaluatedSecretFiles(path string, trace appfile.Trace, environ []string, read ReadFunc) (files []string) {
	var w walker
	for _, exports := range trace.Exports {
		w.collectSecrets(withSource(exports, path), true)
	}
	if len(w.secrets) == 0 {
		return nil
	}
	texts := make(map[string]string)
	for _, file := range append([]string{path}, trace.Files...) {
		if text, err := read(file); err == nil {
			texts[file] = string(plaintext.ToUTF8(text))
		}
	}
	for _, secret := range w.secrets {
		if len(secret.text) < minValueBytes {
			continue
		}
		inEnviron := slices.ContainsFunc(environ, func(pair string) bool { return strings.HasSuffix(pair, "="+secret.text) })
		inAppFile := !inEnviron && hasValue(path, texts[path], secret.text)
		for file, text := range texts {
			isCode := isScriptExt(fileExt(file)) || strings.HasSuffix(file, "/package.json")
			if (file == path && inAppFile) ||
				(!(isCode && (inEnviron || inAppFile)) &&
					hasValue(file, text, secret.text)) {
				files = append(files, file)
			}
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// hasValue reports whether text contains value as a whole word, or as the password in user:password.
func hasValue(name, text, value string) bool {
	word, err := regexp.Compile(`(^|[\s"'=:])` + regexp.QuoteMeta(value) + `($|[\s"',#}\]])`)
	if err != nil { // the value is not UTF-8
		return strings.Contains(text, value)
	}
	if ext := fileExt(name); !isScriptExt(ext) && !strings.HasPrefix(ext, ".json") {
		return word.MatchString(text)
	}
	return slices.ContainsFunc(tokenize(text), func(t token) bool { return t.kind == literalToken && word.MatchString(t.text) })
}
