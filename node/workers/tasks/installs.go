package tasks

import (
	"regexp"
	"strings"
)

var (
	// simpleCommand matches the commands of a shell line. Its group is what follows the shell's own words.
	simpleCommand  = regexp.MustCompile(`\s*(?:(?:if|then|elif|else|while|until|do|!|\{)\s+)*([^;&|()\n]+)`)
	installCommand = regexp.MustCompile(`\b(npm (ci|install|i)|pnpm (install|i)|yarn install)( +-\S+)*["' ]*$`)
	otherFolder    = regexp.MustCompile(` (--(prefix|cwd|dir|filter|workspace|global)\b|-[CFwg]\b)`)
)

// beginsWithInstall reports whether a build command installs the packages of its own folder. A later install may follow a cd.
func beginsWithInstall(line string) bool {
	first := simpleCommand.FindStringSubmatch(line)
	return first != nil && installCommand.MatchString(first[1]) && !otherFolder.MatchString(first[1])
}

// clearNodeEnvOfInstalls keeps NODE_ENV=production from leaving out the packages for development. The rest of the line needs the variable.
func clearNodeEnvOfInstalls(line string) string {
	var out strings.Builder
	copied := 0
	for _, at := range simpleCommand.FindAllStringSubmatchIndex(line, -1) {
		if installCommand.MatchString(line[at[2]:at[3]]) {
			out.WriteString(line[copied:at[2]] + "NODE_ENV= ")
			copied = at[2]
		}
	}
	return out.String() + line[copied:]
}
