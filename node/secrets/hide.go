package secrets

import (
	"cmp"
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

var passwordInURL = regexp.MustCompile(`(://[^\s/:@]*:)[^\s/]+@`)

// Hide masks the values of variables (NAME=value) and passwords in URLs. It also masks prefixes, since text may quote a truncated log line.
func Hide(text string, variables []string) string {
	var values []string
	for _, variable := range variables {
		_, value, _ := strings.Cut(variable, "=")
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
	for _, value := range values { // done last, because another URL may share the prefix
		if prefix := findLongestPrefix(text, value); len(prefix) >= minPrefixLen {
			text = strings.ReplaceAll(text, prefix, spec.Masked)
		}
	}
	return text
}

func findLongestPrefix(text, secret string) string {
	return secret[:sort.Search(len(secret), func(i int) bool { return !strings.Contains(text, secret[:i+1]) })]
}
