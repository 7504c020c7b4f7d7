package secretfile

import (
	"bytes"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/node/text/plaintext"
	"meshnode/store/spec"
)

// Sizes up to which a file is parsed (bytes).
const (
	// MaxBytes is the size of the largest app file.
	MaxBytes = 1 << 20
	// maxPlainBytes holds for names that no app file is loaded from, so that bundles and media cost no time.
	maxPlainBytes = 64 << 10
)

var privateKey = regexp.MustCompile(`-----BEGIN ([A-Z0-9]+ )*PRIVATE KEY( BLOCK)?-----`)

// ReadFunc returns the text of a file that an app file imports.
type ReadFunc func(path string) ([]byte, error)

// SizeLimit returns the size up to which a file of this name can count as an app file (bytes).
func SizeLimit(name string) int64 {
	if Named(name) == Plain {
		return maxPlainBytes
	}
	return MaxBytes
}

// IsPrivate reports whether the content of a file keeps it from being served: it is an app file, a password file or a private key.
func IsPrivate(name string, text []byte) bool {
	text = plaintext.Of(text)
	if Named(name) != Plain && bytes.Contains(text, []byte("PRIVATE KEY")) && privateKey.Match(text) {
		return true
	}
	if isPasswordFile, _ := readPasswordFile(name, text); isPasswordFile {
		return true
	}
	found := inspect(name, text, nil)
	return found.isApp || len(found.secrets) > 0
}

// PlainSecretFiles returns the files in which the secret variables and passwords of a file stand in clear text: the file at
// path itself, and those that it imports them from. It is empty for a file that only names its secrets, or has hashes.
func PlainSecretFiles(path string, text []byte, read ReadFunc) []string {
	text = plaintext.Of(text)
	if _, plain := readPasswordFile(path, text); plain {
		return []string{path}
	}
	var files []string
	for _, secret := range inspect(path, text, read).secrets {
		files = append(files, secret.file)
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// readPasswordFile reports whether a text has the lines that htpasswd writes, and whether a password in it is not hashed.
func readPasswordFile(name string, text []byte) (isPasswordFile, plain bool) {
	isPasswordFile = isPasswordFileName(name)
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) == 0 || line[0] == '#' {
			continue
		}
		user, rest, ok := bytes.Cut(line, []byte(":"))
		if !ok || bytes.ContainsAny(user, "\x00\"{<=(") || bytes.HasPrefix(rest, []byte(" ")) {
			return false, false
		}
		password, _, _ := bytes.Cut(rest, []byte(":"))
		marked := bytes.HasPrefix(password, []byte("{PLAIN}"))
		hashed := bytes.HasPrefix(password, []byte("{SSHA}")) || spec.Hashed(string(password))
		isPasswordFile, plain = isPasswordFile || marked || hashed, plain || !hashed
	}
	return isPasswordFile, isPasswordFile && plain
}

// inspect parses a file. Its ending only says which parser is tried first: a link or a copy may have any name.
func inspect(name string, text []byte, read ReadFunc) findings {
	ext := ending(name)
	loadable := IsConfigScript(name)
	if int64(len(text)) > SizeLimit(name) || !loadable && (script(ext) && isMinified(text) || !hasAppKey(text)) {
		return findings{}
	}
	if !script(ext) {
		tree, err := decode(ext, text)
		if found := inspectData(withSource(tree, name)); found.isApp || len(found.secrets) > 0 || errors.Is(err, appfile.ErrTooLarge) {
			return found
		}
		if err != nil && (data(ext) || data(ending(strings.TrimSuffix(name, path.Ext(name))))) { // also a.yaml.sample
			return inspectBroken(name, text)
		}
	}
	if data(ext) || !bytes.Contains(text, []byte("export")) || isDocument(ext) {
		return findings{}
	}
	return inspectScript(readScript(name, text, &importer{read: read}), loadable)
}

// isMinified reports whether a script was written by a bundler: its lines are far longer than those of a person.
func isMinified(text []byte) bool {
	const lineBytes = 2 << 10
	return len(text) > lineBytes*(1+bytes.Count(text, []byte("\n")))
}

// isDocument reports whether files of an ending are prose, whose examples of app files are not code.
func isDocument(ext string) bool {
	return slices.Contains([]string{".md", ".mdx", ".markdown", ".rst", ".adoc", ".html", ".htm"}, ext)
}

func decode(ext string, text []byte) (any, error) {
	if ext == ".yaml" || ext == ".yml" {
		return appfile.DecodeYAML(text)
	}
	tree, err := appfile.DecodeJSON(text)
	if err == nil || errors.Is(err, appfile.ErrTooLarge) {
		return tree, err
	}
	return appfile.DecodeYAML(text)
}

// hasAppKey reports whether a key of an app stands before some colon. It spares most files the parsers.
func hasAppKey(text []byte) bool {
	if bytes.IndexByte(text[:min(len(text), 512)], 0) >= 0 {
		return false
	}
	for {
		before, after, ok := bytes.Cut(text, []byte(":"))
		if !ok {
			return false
		}
		if key := lastWord(before); bytes.IndexByte(key, '\\') >= 0 || isAppKey(key) { // only a parser can read an escape
			return true
		}
		text = after
	}
}

// lastWord returns the word at the end of a text, without the quotes and spaces behind it.
func lastWord(text []byte) []byte {
	end := len(text)
	for end > 0 && (text[end-1] <= ' ' || text[end-1] == '"' || text[end-1] == '\'') {
		end--
	}
	start := end
	for start > 0 && (isWordByte(text[start-1]) || text[start-1] == '-' || text[start-1] == '\\') {
		start--
	}
	return text[start:end]
}

func isAppKey(word []byte) bool {
	if len(word) < len("cmd") || len(word) > len("pm_exec_path") || strings.IndexByte("aceprs", word[0]|0x20) < 0 {
		return false
	}
	key := appfile.NormalizeKey(string(word))
	return key == "apps" || key == "static" || key == secretEnvKey || appfile.IsProgramKey(key)
}

// keyPattern finds the keys of JSON and YAML that no parser accepts.
var keyPattern = regexp.MustCompile(`(?m)(?:^|[{,])[\s-]*["']?([\w-]+)["']?\s*:`)

// inspectBroken judges by its keys alone a file that no parser accepts, so that a typing error does not publish its secrets.
func inspectBroken(name string, text []byte) (found findings) {
	has, hasProgram := make(map[string]bool), false
	for _, match := range keyPattern.FindAllSubmatch(text, -1) {
		key := appfile.NormalizeKey(string(match[1]))
		has[key], has[string(match[1])] = true, true
		hasProgram = hasProgram || appfile.IsProgramKey(key)
	}
	found.isApp = hasProgram && (has["apps"] || has["hosts"]) ||
		has["script"] && (has["env"] || has["instances"] || has["exec_mode"] || has["interpreter"])
	if has[secretEnvKey] || found.isApp && (has[basicAuthKey] || has[spec.BasicAuthPassword]) {
		found.secrets = []literal{{file: name}}
	}
	return found
}
