package shellline

import (
	"regexp"
	"strings"
)

var (
	// simpleCommand matches the commands of a shell line. Its group is what follows the shell's own words.
	simpleCommand  = regexp.MustCompile(`\s*(?:(?:if|then|elif|else|while|until|do|!|\{)\s+)*([^;&|()\n]+)`)
	installCommand = regexp.MustCompile(`\b(npm (ci|install|i)|pnpm (install|i)|(yarn|bun) install)( +-\S+)*["' ]*$|` +
		`^yarn( +--[a-z-]+lockfile| +--immutable)* *$`)
	changesFolder = regexp.MustCompile(`(^|["' ])(cd|pushd) `)
	otherFolder   = regexp.MustCompile(` (--(prefix|cwd|dir|filter|workspace|global)\b|-[CFwg]\b)`)
)

// InstallsOwnFolder reports whether a build command installs the packages of the folder in which it begins.
func InstallsOwnFolder(line string) bool {
	for _, command := range simpleCommand.FindAllStringSubmatch(line, -1) {
		if changesFolder.MatchString(command[1]) {
			return false
		} else if installCommand.MatchString(command[1]) && !otherFolder.MatchString(command[1]) {
			return true
		}
	}
	return false
}

// ClearNodeEnvOfInstalls keeps NODE_ENV=production from leaving out the packages for development. The rest of the line needs the variable.
func ClearNodeEnvOfInstalls(line string) string {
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
