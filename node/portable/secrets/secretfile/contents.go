package secretfile

import (
	"bytes"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/plaintext"
	"meshnode/store/spec"
)

const (
	// MaxBytes is the maximum size of an app file. Larger files are not parsed.
	MaxBytes = 1 << 20
	// maxPlainBytes is the limit for files not named like app files, to avoid parsing script bundles and media.
	maxPlainBytes = 64 << 10
)

var privateKey = regexp.MustCompile(`-----BEGIN ([A-Z0-9]+ )*PRIVATE KEY( BLOCK)?-----`)

// ReadFunc returns the text of a file that an app file imports.
type ReadFunc func(path string) ([]byte, error)

// SizeLimit returns the maximum size in bytes at which a file with this name can be recognized as an app file.
func SizeLimit(name string) int64 {
	if ClassifyName(name) == Plain {
		return maxPlainBytes
	}
	return MaxBytes
}

// IsPrivate reports whether a file must not be served because its content is an app file, a password file or a private key.
func IsPrivate(name string, text []byte) bool {
	text = plaintext.ToUTF8(text)
	if ClassifyName(name) != Plain && bytes.Contains(text, []byte("PRIVATE KEY")) && privateKey.Match(text) {
		return true
	}
	if isPasswordFile, _ := readPasswordFile(name, text); isPasswordFile {
		return true
	}
	found := inspectFile(name, text, nil)
	return found.isApp || len(found.secrets) > 0
}

// PlainSecretFiles returns the files that hold the secret variables and passwords of the file at path in clear text: that file itself, or
// files that it imports. The result is empty if the file only names its secrets or has only hashes.
func PlainSecretFiles(path string, text []byte, read ReadFunc) []string {
	text = plaintext.ToUTF8(text)
	if _, plain := readPasswordFile(path, text); plain {
		return []string{path}
	}
	var files []string
	for _, secret := range inspectFile(path, text, read).secrets {
		files = append(files, secret.file)
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// readPasswordFile reports whether text is in htpasswd format, and whether it contains an unhashed password.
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
		hashed := bytes.HasPrefix(password, []byte("{SSHA}")) || spec.IsHashed(string(password))
		isPasswordFile, plain = isPasswordFile ||
			marked ||
			hashed, plain || !hashed
	}
	return isPasswordFile, isPasswordFile && plain
}

// inspectFile searches a file for apps and secrets. The extension only picks the first parser to try: a link or copy may have any name.
func inspectFile(name string, text []byte, read ReadFunc) findings {
	if !mayBeAppFile(name, text) {
		return findings{}
	}
	ext := fileExt(name)
	if !isScriptExt(ext) {
		tree, err := decodeData(ext, text)
		if found := inspectData(withSource(tree, name)); found.isApp || len(found.secrets) > 0 || errors.Is(err, appfile.ErrTooLarge) {
			return found
		}
		if err != nil && (isDataExt(ext) || isDataExt(fileExt(strings.TrimSuffix(name, path.Ext(name))))) { // also a.yaml.sample
			return inspectMalformed(name, text)
		}
	}
	if isDataExt(ext) || !bytes.Contains(text, []byte("export")) || isDocument(ext) {
		return findings{}
	}
	return inspectScript(readScript(name, text, &importer{read: read}), IsConfigScript(name))
}

// NeedsParser reports whether IsPrivate would parse the file. Otherwise it only scans it, in little time.
func NeedsParser(name string, text []byte) bool { return mayBeAppFile(name, plaintext.ToUTF8(text)) }

func mayBeAppFile(name string, text []byte) bool {
	switch {
	case int64(len(text)) > SizeLimit(name):
		return false
	case IsConfigScript(name):
		return true
	case isScriptExt(fileExt(name)) && isMinified(text):
		return false
	}
	return hasAppKey(text)
}

// isMinified reports whether a script looks like bundler output, judging by its average line length.
func isMinified(text []byte) bool {
	const maxAvgLineBytes = 2 << 10
	return len(text) > maxAvgLineBytes*(1+bytes.Count(text, []byte("\n")))
}

// isDocument reports whether ext denotes documentation, where an app file is only an example.
func isDocument(ext string) bool {
	return slices.Contains([]string{".md", ".mdx", ".markdown", ".rst", ".adoc", ".html", ".htm"}, ext)
}

func decodeData(ext string, text []byte) (any, error) {
	if ext == ".yaml" || ext == ".yml" {
		return appfile.DecodeYAML(text)
	}
	tree, err := appfile.DecodeJSON(text)
	if err == nil || errors.Is(err, appfile.ErrTooLarge) {
		return tree, err
	}
	return appfile.DecodeYAML(text)
}

// hasAppKey reports whether any colon in text follows an app key. This cheap check avoids parsing most files, including binary ones.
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

func lastWord(text []byte) []byte {
	end := len(text)
	for end > 0 &&
		(text[end-1] <= ' ' || text[end-1] == '"' || text[end-1] == '\'') {
		end--
	}
	start := end
	for start > 0 &&
		(isWordByte(text[start-1]) || text[start-1] == '-' || text[start-1] == '\\') {
		start--
	}
	return text[start:end]
}

func isAppKey(word []byte) bool {
	// Reject most words by length and lower-cased first letter before normalizing.
	if len(word) < len("cmd") || len(word) > len("pm_exec_path") || strings.IndexByte("aceprs", word[0]|0x20) < 0 {
		return false
	}
	key := appfile.NormalizeKey(string(word))
	return key == "apps" ||
		key == "static" ||
		key == secretEnvKey ||
		appfile.IsProgramKey(key)
}

// keyPattern matches keys in malformed JSON or YAML.
var keyPattern = regexp.MustCompile(`(?m)(?:^|[{,])[\s-]*["']?([\w-]+)["']?\s*:`)

// inspectMalformed classifies an unparsable file by its keys alone, so that a typo does not expose its secrets.
func inspectMalformed(name string, text []byte) (found findings) {
	has, hasProgram := make(map[string]bool), false
	for _, match := range keyPattern.FindAllSubmatch(text, -1) {
		key := appfile.NormalizeKey(string(match[1]))
		has[key], has[string(match[1])] = true, true
		hasProgram = hasProgram || appfile.IsProgramKey(key)
	}
	found.isApp = (hasProgram && (has["apps"] || has["hosts"])) ||
		(has["script"] &&
			(has["env"] ||
				has["instances"] ||
				has["exec_mode"] ||
				has["interpreter"]))
	if has[secretEnvKey] ||
		(found.isApp && (has[basicAuthKey] || has[spec.BasicAuthPassword])) {
		found.secrets = []literal{{file: name}}
	}
	return found
}
