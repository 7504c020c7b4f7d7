package secrets

import (
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"meshnode/store/spec"
)

var (
	localHostRE   = regexp.MustCompile(`^(localhost|127\.0\.0\.1|0\.0\.0\.0)$`)
	placeholderRE = regexp.MustCompile(`^(password|secret|postgres|mysql|redis|admin|example|guest)$`)
	// keyLikeRE matches a long word. Hosts, addresses, paths and URLs have other characters or forms, and stay readable.
	keyLikeRE = regexp.MustCompile(`^[\w+=-][\w+/=-]{15,}$`)
)

// ListHidden returns the texts that no log may show. plain and secret are lists of NAME=value, and secret may hold files.
// Of the plain variables, only passwords, tokens and keys count.
func ListHidden(plain, secret []string) (texts []string) {
	variables, files := SplitFiles(secret)
	for name, value := range ParseEnviron(variables) {
		texts = append(texts, listForms(name, value, true)...)
	}
	for _, content := range files {
		for name, value := range ParseEnvFile([]byte(content)) {
			texts = append(texts, listForms(name, value, looksLikeKey(value))...)
		}
		texts = append(texts, listFileSecrets(content)...)
	}
	for _, entry := range plain {
		name, value, _ := strings.Cut(entry, "=")
		texts = append(texts, listForms(name, value, false)...)
	}
	return slices.DeleteFunc(texts, func(text string) bool {
		return len(text) < minSecretLen || settingValueRE.MatchString(text) || localHostRE.MatchString(text) ||
			strings.HasPrefix(text, "-----") || strings.Contains(spec.Masked, text)
	})
}

func looksLikeKey(word string) bool {
	return keyLikeRE.MatchString(word) && strings.ContainsAny(word, "0123456789")
}

var wordSeparatorRE = regexp.MustCompile(`\\n|[\s"',]+`)

// listFileSecrets returns the keys and passwords in a file of any format, such as PEM or JSON.
func listFileSecrets(content string) (texts []string) {
	if !utf8.ValidString(content) {
		return nil
	}
	for _, word := range wordSeparatorRE.Split(content, -1) {
		if looksLikeKey(word) && !strings.Contains(strings.TrimRight(word, "="), "=") {
			texts = append(texts, word)
		}
	}
	if json.Valid([]byte(content)) {
		texts = append(texts, slices.DeleteFunc(listSecretParts(content), placeholderRE.MatchString)...)
	}
	return texts
}

// listForms returns a variable's secret parts, each as programs are likely to print it.
func listForms(name, value string, isSecret bool) (forms []string) {
	upper := strings.ToUpper(name)
	parts := listURLTokens(value)
	isNamed := secretNameRE.MatchString(upper) &&
		!settingNameRE.MatchString(upper) &&
		!IsPublic(upper) &&
		!strings.HasPrefix(value, "/")
	if isSecret || isNamed {
		parts = append(parts, strings.FieldsFunc(strings.ReplaceAll(value, `\n`, "\n"), isLineEnd)...)
	}
	for _, part := range parts {
		part = strings.TrimSpace(part)
		if placeholderRE.MatchString(part) { // as a word it is all over the logs
			forms = append(forms, ":"+part+"@")
			continue
		}
		quoted := strconv.Quote(part)
		forms = append(forms, part, quoted[1:len(quoted)-1])
		if !strings.Contains(part, "://") {
			forms = append(forms, url.QueryEscape(part))
		}
	}
	return forms
}

// listURLTokens adds to a value's passwords the long random words of a URL's path, such as a webhook has.
func listURLTokens(value string) []string {
	parts := listSecretParts(value)
	u, err := url.Parse(value)
	if err != nil || u.Host == "" {
		return parts
	}
	for word := range strings.SplitSeq(u.Path, "/") {
		if keyLikeRE.MatchString(word) && word != strings.ToLower(word) && strings.ContainsAny(word, "0123456789") {
			parts = append(parts, word)
		}
	}
	return parts
}

func isLineEnd(r rune) bool { return r == '\n' || r == '\r' }
