package secrets

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"sort"
	"strings"

	"meshnode/store/spec"
)

const (
	// minSecretLen exempts short values like 1 or true, because masking them would make the text unreadable.
	minSecretLen = 5
	// minPrefixLen is the length in bytes of the shortest prefix of a secret that is masked. "postgres://" is shorter.
	minPrefixLen = 12
)

var (
	passwordInURL = regexp.MustCompile(`(://[^\s/:@]*:)[^\s/]+@`)
	// credential matches a URL's password, a token in place of its user, and a named field of a query, connection string or JSON.
	credential = regexp.MustCompile(`://[^\s/:@]*:([^\s/]+)@|://([^\s/:@]{16,}):?@|` +
		`(?i:password|pass|pwd|secret|token|key|sig|signature)"?\s*[=:]\s*(?:"([^"]+)"|'([^']+)'|([^\s;&,]+))`)
)

// listSecretParts returns the parts of a secret that a program may print after parsing it.
func listSecretParts(value string) (parts []string) {
	for _, groups := range credential.FindAllStringSubmatch(value, -1) {
		part := cmp.Or(groups[1:]...)
		decoded, _ := url.PathUnescape(part) // empty if it is not encoded
		parts = append(parts, part, decoded)
	}
	return slices.DeleteFunc(parts, func(part string) bool { return len(part) < minSecretLen })
}

// Hide masks the values of variables (NAME=value), the credentials inside them, and passwords in URLs. It also masks prefixes,
// since text may quote a truncated log line.
func Hide(text string, variables []string) string {
	var values, parts []string
	variables, files := SplitFiles(variables)
	for name, content := range files {
		parts = append(parts, ListHidden(nil, []string{spec.SecretFilePrefix + name + "=" + EncodeFile([]byte(content))})...)
	}
	for _, variable := range variables {
		_, value, _ := strings.Cut(variable, "=")
		parts = append(parts, listSecretParts(value)...)
		for line := range strings.Lines(value) {
			if line = strings.TrimSpace(line); len(line) >= minSecretLen {
				values = append(values, line)
			}
		}
	}
	slices.SortFunc(values, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // longest first: one may contain another
	for _, value := range values {
		text = strings.ReplaceAll(text, value, spec.Masked)
	}
	text = passwordInURL.ReplaceAllString(text, "${1}"+spec.Masked+"@")
	for _, value := range values { // done afterwards, because another URL may share the prefix
		if prefix := findLongestPrefix(text, value); len(prefix) >= minPrefixLen {
			text = strings.ReplaceAll(text, prefix, spec.Masked)
		}
	}
	slices.SortFunc(parts, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	for _, part := range parts {
		text = strings.ReplaceAll(text, part, spec.Masked)
	}
	return text
}

func findLongestPrefix(text, secret string) string {
	return secret[:sort.Search(len(secret), func(i int) bool { return !strings.Contains(text, secret[:i+1]) })]
}
