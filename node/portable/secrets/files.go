package secrets

import (
	"encoding/base64"
	"strings"
	"unicode/utf8"

	"meshnode/store/spec"
)

// encodedPrefix begins the value of a secret file whose content could not be a value as it is.
const encodedPrefix = "\x01base64,"

// EncodeFile returns a file's content as the value of a secret.
func EncodeFile(content []byte) string {
	text := string(content)
	isText := utf8.ValidString(text) && !strings.ContainsRune(text, 0)
	hasMeaning := text == spec.Masked || spec.IsPlaceholder(text) || strings.HasPrefix(text, spec.SealedPrefix)
	if isText && !hasMeaning && !IsEncodedFile(text) {
		return text
	}
	return encodedPrefix + base64.StdEncoding.EncodeToString(content)
}

// IsEncodedFile reports whether EncodeFile had to change the content.
func IsEncodedFile(value string) bool { return strings.HasPrefix(value, encodedPrefix) }

func decodeFile(value string) string {
	encoded, isEncoded := strings.CutPrefix(value, encodedPrefix)
	content, err := base64.StdEncoding.DecodeString(encoded)
	if !isEncoded || err != nil {
		return value
	}
	return string(content)
}

// SplitFiles separates the files among an app's opened secrets from its variables. The files' contents are by path.
func SplitFiles(opened []string) (variables []string, files map[string]string) {
	for _, entry := range opened {
		file, isFile := strings.CutPrefix(entry, spec.SecretFilePrefix)
		if !isFile {
			variables = append(variables, entry)
			continue
		}
		if files == nil {
			files = make(map[string]string)
		}
		name, value, _ := strings.Cut(file, "=")
		files[name] = decodeFile(value)
	}
	return variables, files
}
