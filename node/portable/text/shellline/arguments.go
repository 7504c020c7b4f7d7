package shellline

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// wordPartRE matches the parts of a word that may contain operators: quotes, expansions, and the duplication of a descriptor.
	wordPartRE = regexp.MustCompile(`'[^']*'|"[^"]*"|\$\{[^{}]*\}|\$\([^()]*\)|>&\d`)
	// lastCommandRE captures the first word of a line's last command, if that consists of ordinary words.
	lastCommandRE = regexp.MustCompile(`^(?:[^\n\\#]*[;&|])? *([\w./$~]+)[^\n;&|(){}\\#]*$`)
)

// PassArguments returns a line for "sh -c" whose last command gets the shell's arguments. Without arguments, the line keeps its meaning:
// "$@" is added only behind a simple command, where it expands to nothing. That form is stored for existing apps, which would otherwise
// restart. Behind a semicolon it would be an empty command, which succeeds and hides the exit code.
func PassArguments(line string, hasArguments bool) string {
	const arguments = ` "$@"`
	if hasArguments && !strings.HasSuffix(line, `\;`) {
		line = strings.TrimRight(line, "; \t")
	}
	last := lastCommandRE.FindStringSubmatch(wordPartRE.ReplaceAllString(line, "x"))
	isSimple := last != nil && !slices.Contains([]string{"fi", "done", "esac"}, last[1]) && !strings.HasSuffix(line, "]]")
	if hasArguments || isSimple {
		return line + arguments
	}
	return line
}
