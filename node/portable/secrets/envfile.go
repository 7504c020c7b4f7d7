package secrets

import (
	"fmt"
	"io"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/text/plaintext"
)

// MaxEnvFileBytes limits what is read of a file with variables or settings.
const MaxEnvFileBytes = 256 << 10

// envLineRE matches a variable as the dotenv package reads it. A quoted value may span lines. A quote that is followed by more than a
// comment does not end it: the value is then the rest of its line. No Go library agrees with dotenv there, or leaves $NAME alone.
var envLineRE = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?([\w.-]+)(?:[ \t]*=|:[ \t])[ \t]*` +
	`(` + matchQuoted(`"`) + `|` + matchQuoted(`'`) + `|` + matchQuoted("`") + `|[^#\n]*)[ \t]*(?:#.*)?$`)

const quotes = "\"'`"

func matchQuoted(quote string) string { return strings.ReplaceAll(`Q(?:\\Q|[^Q])*Q`, "Q", quote) }

// readText returns a file as UTF-8, with line feeds as its line ends.
func readText(content []byte) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(plaintext.ToUTF8(content)))
}

// IsEnvFile reports whether a program with this command line may load a file of its release as variables in production.
func IsEnvFile(name string, command []string) bool {
	base := path.Base(name)
	isNamed := func(word string) bool { return strings.Contains(word, "env") && strings.HasSuffix(word, base) }
	isLoaded := slices.Contains(ListUsualEnvFiles(), base) || (strings.Contains(base, "env") && slices.ContainsFunc(command, isNamed))
	return isLoaded && !isInPackage(name)
}

// ListUsualEnvFiles returns the names under which apps commonly keep the variables of production.
func ListUsualEnvFiles() []string {
	return []string{".env", ".env.local", ".env.production", ".env.production.local", ".env.prod", "config.env", "production.env",
		"prod.env", "app.env", "secrets.env"}
}

// IsStageFile reports whether a file has the variables of one stage, like .env.staging.
func IsStageFile(name, stage string) bool {
	return stage != "" && !isInPackage(name) && strings.TrimSuffix(path.Base(name), ".local") == ".env."+stage
}

// IsSettingsFile reports whether a file of a release may have the URL of a database outside any variable.
func IsSettingsFile(name string) bool {
	base, folder := path.Base(name), path.Base(path.Dir(name))
	stem, ext, _ := strings.Cut(base, ".")
	isConfig := (folder == "config" || stem == "config") && slices.Contains([]string{"json", "json5", "yaml", "yml", "toml"}, ext) &&
		slices.Contains([]string{"config", "default", "production", "local", "database"}, stem)
	return !isInPackage(name) &&
		(isConfig || name == "package.json" || name == "Procfile")
}

func isInPackage(name string) bool { return strings.Contains("/"+name, "/node_modules/") }

// EnvVariable is one variable of an env file.
type EnvVariable struct {
	Name, Value string
	isOpen      bool // its first quote is never closed
}

// ListEnvVariables returns the variables of a file in their order, as dotenv reads them. It expands no reference.
func ListEnvVariables(content []byte) (variables []EnvVariable) {
	for _, match := range envLineRE.FindAllStringSubmatch(readText(content), -1) {
		variables = append(variables, decodeVariable(match[1], strings.TrimSpace(match[2])))
	}
	return variables
}

func decodeVariable(name, written string) EnvVariable {
	if written == "" || !strings.ContainsAny(written[:1], quotes) {
		return EnvVariable{Name: name, Value: written}
	}
	if len(written) < 2 || written[0] != written[len(written)-1] {
		return EnvVariable{Name: name, Value: written, isOpen: true}
	}

	value := written[1 : len(written)-1]
	if written[0] == '"' {
		value = strings.NewReplacer(`\n`, "\n", `\r`, "\r").Replace(value)
	}
	return EnvVariable{Name: name, Value: value}
}

// ParseEnvFile is ListEnvVariables by name. The last value of a name counts.
func ParseEnvFile(content []byte) map[string]string {
	variables := make(map[string]string)
	for _, variable := range ListEnvVariables(content) {
		variables[variable.Name] = variable.Value
	}
	return variables
}

// CheckEnvFile refuses a file of which dotenv would skip or cut a part. Its errors quote no value.
func CheckEnvFile(content []byte) error {
	variables := ListEnvVariables(content)
	for _, variable := range variables {
		if variable.isOpen {
			return fmt.Errorf("the quote in the value of %s is not closed; put the value between quotes of a kind that it lacks",
				variable.Name)
		}
	}

	if line := findStrayLine(readText(content)); line > 0 && len(variables) > 0 { // a file without any is of another kind
		return fmt.Errorf("line %d is no variable; write NAME=value, and put a value of several lines between quotes", line)
	}
	return nil
}

// findStrayLine returns the number of the first line that belongs to no variable and is no comment, or 0.
func findStrayLine(text string) int {
	rest := envLineRE.ReplaceAllStringFunc(text, func(lines string) string { return strings.Repeat("\n", strings.Count(lines, "\n")) })
	return 1 + slices.IndexFunc(strings.Split(rest, "\n"), func(line string) bool {
		line = strings.TrimSpace(line)
		return line != "" && line[0] != '#'
	})
}

// FindEnvLines returns the text of each variable's line in a file, by name.
func FindEnvLines(content []byte) map[string]string {
	lines := make(map[string]string)
	for _, match := range envLineRE.FindAllStringSubmatch(readText(content), -1) {
		lines[match[1]] = match[0]
	}
	return lines
}

// ReplaceEnvLines returns a file with the lines of some variables replaced. An empty line removes the variable.
func ReplaceEnvLines(content []byte, lines map[string]string) []byte {
	return envLineRE.ReplaceAllFunc([]byte(readText(content)), func(line []byte) []byte {
		replacement, isReplaced := lines[string(envLineRE.FindSubmatch(line)[1])]
		if !isReplaced {
			return line
		}
		return []byte(replacement)
	})
}

// ParseEnviron returns the variables of a list of NAME=value. The last value of a name counts.
func ParseEnviron(environ []string) map[string]string {
	variables := make(map[string]string, len(environ))
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		variables[name] = value
	}
	return variables
}

// ReadEnvFiles returns the variables of the usual env files in a folder, as NAME=value.
func ReadEnvFiles(dir string) (variables []string) {
	for _, name := range ListUsualEnvFiles() {
		file, err := rights.Open(filepath.Join(dir, name))
		if err != nil {
			continue // most of them do not exist
		}
		content, _ := io.ReadAll(io.LimitReader(file, MaxEnvFileBytes)) // what cannot be read has reached no program either
		_ = file.Close()
		for name, value := range ParseEnvFile(content) {
			variables = append(variables, name+"="+value)
		}
	}
	return variables
}
