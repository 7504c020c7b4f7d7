package shellline

import (
	"regexp"
	"strings"
)

var (
	// simpleCommand matches each command in a shell line. Group 1 is the command without leading shell keywords.
	simpleCommand  = regexp.MustCompile(`\s*(?:(?:if|then|elif|else|while|until|do|!|\{)\s+)*([^;&|()\n]+)`)
	installCommand = regexp.MustCompile(`\b(npm (ci|install|i)|pnpm (install|i)|(yarn|bun) install)( +-\S+)*["' ]*$|` +
		`^yarn( +--[a-z-]+lockfile| +--immutable)* *$`)
	cdCommand       = regexp.MustCompile(`(^|["' ])(cd|pushd) `)
	otherFolderFlag = regexp.MustCompile(` (--(prefix|cwd|dir|filter|workspace|global)\b|-[CFwg]\b)`)
)

// InstallsOwnFolder reports whether a build command installs the packages of the folder in which it starts.
func InstallsOwnFolder(line string) bool {
	for _, command := range simpleCommand.FindAllStringSubmatch(line, -1) {
		if cdCommand.MatchString(command[1]) {
			return false
		} else if installCommand.MatchString(command[1]) && !otherFolderFlag.MatchString(command[1]) {
			return true
		}
	}
	return false
}

// ClearNodeEnvOfInstalls clears NODE_ENV for install commands, where "production" would omit devDependencies. Other commands need it.
func ClearNodeEnvOfInstalls(line string) string {
	var out strings.Builder
	copied := 0
	for _, match := range simpleCommand.FindAllStringSubmatchIndex(line, -1) {
		if installCommand.MatchString(line[match[2]:match[3]]) {
			out.WriteString(line[copied:match[2]] + "NODE_ENV= ")
			copied = match[2]
		}
	}
	return out.String() + line[copied:]
}
