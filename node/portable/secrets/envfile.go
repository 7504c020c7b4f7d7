package secrets

import (
	"io"
	"maps"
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

// envLineRE matches a variable as the dotenv package reads it. A quoted value may span lines.
var envLineRE = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?([\w.-]+)(?:[ \t]*=|:[ \t])[ \t]*` +
	`("(?:\\"|[^"])*"|'[^']*'|` + "`[^`]*`" + `|[^#\r\n]*)[^\r\n]*`)

// IsEnvFile reports whether a program with this command line may load a file of its release as variables in production.
func IsEnvFile(name string, command []string) bool {
	base := path.Base(name)
	isNamed := func(word string) bool { return strings.Contains(word, "env") && strings.HasSuffix(word, base) }
	isLoaded := slices.Contains(listUsualEnvFiles(), base) || (strings.Contains(base, "env") && slices.ContainsFunc(command, isNamed))
	return isLoaded && !isInPackage(name)
}

func listUsualEnvFiles() []string {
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

// ParseEnvFile returns the variables of a file. It expands no reference.
func ParseEnvFile(content []byte) map[string]string {
	variables := make(map[string]string)
	for _, match := range envLineRE.FindAllStringSubmatch(string(plaintext.ToUTF8(content)), -1) {
		value := strings.TrimSpace(match[2])
		if len(value) >= 2 && strings.ContainsAny(value[:1], "\"'`") && value[0] == value[len(value)-1] {
			value = value[1 : len(value)-1]
		}
		variables[match[1]] = value
	}
	return variables
}

// DecodeEnvFile is ParseEnvFile with the line breaks that dotenv makes of \n and \r between double quotes.
func DecodeEnvFile(content []byte) map[string]string {
	variables := ParseEnvFile(content)
	breaks := strings.NewReplacer(`\n`, "\n", `\r`, "\r")
	for name, line := range FindEnvLines(content) {
		written := envLineRE.FindStringSubmatch(line)[2]
		if strings.HasPrefix(written, `"`) {
			variables[name] = breaks.Replace(variables[name])
		}
	}
	return variables
}

// FindEnvLines returns the text of each variable's line in a file, by name.
func FindEnvLines(content []byte) map[string]string {
	lines := make(map[string]string)
	for _, match := range envLineRE.FindAllStringSubmatch(string(plaintext.ToUTF8(content)), -1) {
		lines[match[1]] = match[0]
	}
	return lines
}

// ReplaceEnvLines returns a file with the lines of some variables replaced. An empty line removes the variable.
func ReplaceEnvLines(content []byte, lines map[string]string) []byte {
	return envLineRE.ReplaceAllFunc(plaintext.ToUTF8(content), func(line []byte) []byte {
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
	for _, name := range listUsualEnvFiles() {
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

// AddMissingLines returns a file with the lines of former added whose variables it lacks.
func AddMissingLines(content, former string) string {
	present, lines := ParseEnvFile([]byte(content)), FindEnvLines([]byte(former))
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		if _, isSet := present[name]; !isSet {
			content = strings.TrimSuffix(content, "\n") + "\n" + lines[name] + "\n"
		}
	}
	return content
}
