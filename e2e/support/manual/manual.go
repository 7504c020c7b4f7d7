package manual

import (
	"regexp"
	"strings"
)

// ServicePages are the manual pages whose examples the services suite runs. The cli suite covers the other pages.
var ServicePages = []string{"backup.md", "scaling.md", "services.md"}

var (
	commandInProse = regexp.MustCompile("`((?:[A-Z_]+=\\S+ )*meshnode [^`]+)`")
	commandNote    = regexp.MustCompile(`\s+#.*|\s{3,}.*`)
	continuation   = regexp.MustCompile(`\\\n\s*`)
)

// ListCommands returns the commands in a text of the manual, from its prose and its code blocks, in their order.
func ListCommands(text string) (commands []string) {
	isInBlock, isShell := false, false
	for line := range strings.SplitSeq(continuation.ReplaceAllString(text, ""), "\n") {
		language, isFence := strings.CutPrefix(line, "```")
		switch {
		case isFence:
			isInBlock, isShell = !isInBlock, language == "sh"
		case !isInBlock:
			for _, match := range commandInProse.FindAllStringSubmatch(line, -1) {
				commands = append(commands, match[1])
			}
		case strings.HasPrefix(line, "#"):
		case isShell || strings.HasPrefix(line, "meshnode "):
			commands = append(commands, commandNote.ReplaceAllString(line, ""))
		}
	}
	return commands
}
