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
	// minSecret keeps a value like 1 or true from making the text unreadable.
	minSecret = 5
	// minPrefix is from how many bytes on the beginning of a secret is hidden. "postgres://" is shorter.
	minPrefix = 12
)

var passwordInURL = regexp.MustCompile(`(://[^\s/:@]*:)[^\s/]+@`)

// Hide masks the values of variables, and passwords in URLs. The text may quote the beginning of a line that an app has printed.
func Hide(text string, variables []string) string {
	var values []string
	for _, variable := range variables {
		_, value, _ := strings.Cut(variable, "=")
		for line := range strings.Lines(value) {
			if line = strings.TrimSpace(line); len(line) >= minSecret {
				values = append(values, line)
			}
		}
	}
	slices.SortFunc(values, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // one may be a part of another
	for _, value := range values {
		text = strings.ReplaceAll(text, value, spec.Masked)
	}
	text = passwordInURL.ReplaceAllString(text, "${1}"+spec.Masked+"@")
	for _, value := range values { // last, because another URL may begin alike
		if prefix := findLongestPrefix(text, value); len(prefix) >= minPrefix {
			text = strings.ReplaceAll(text, prefix, spec.Masked)
		}
	}
	return text
}

// findLongestPrefix returns the longest beginning of a secret that a text contains.
func findLongestPrefix(text, secret string) string {
	return secret[:sort.Search(len(secret), func(i int) bool { return !strings.Contains(text, secret[:i+1]) })]
}
