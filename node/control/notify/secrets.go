package notify

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// minSecret keeps a value like 1 or true from making the text unreadable.
const minSecret = 5

var passwordInURL = regexp.MustCompile(`(://[^\s/:@]*:)[^\s/]+@`)

// hideSecrets prepares a finding for a webhook outside the cluster. It may quote a line that an app has printed.
func hideSecrets(text string, variables []string) string {
	var values []string
	for _, variable := range variables {
		if _, value, _ := strings.Cut(variable, "="); len(value) >= minSecret {
			values = append(values, value)
		}
	}
	slices.SortFunc(values, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // one may be a part of another
	for _, value := range values {
		text = strings.ReplaceAll(text, value, spec.Masked)
	}
	return passwordInURL.ReplaceAllString(text, "${1}"+spec.Masked+"@")
}
