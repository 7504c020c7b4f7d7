package kinds

import (
	"path"
	"regexp"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
)

// Strings and escapes are tokens, because globs, URLs and regular expressions contain what looks like the start of a comment.
var tokenRE = regexp.MustCompile(`(?s)//[^\n]*|/\*.*?\*/|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*'|\x60[^\x60]*\x60|\\.|\w+|&&|\?[.?:]|.`)

func dropComments(code string) string {
	return tokenRE.ReplaceAllStringFunc(code, func(token string) string {
		if strings.HasPrefix(token, "//") || strings.HasPrefix(token, "/*") {
			return " "
		}
		return token
	})
}

// dropConditional removes the code that depends on a condition.
func dropConditional(code string) string {
	depth, conditionDepth := 0, -1
	return tokenRE.ReplaceAllStringFunc(code, func(token string) string {
		switch token {
		case "(", "[", "{":
			depth++
		case ")", "]", "}":
			depth--
		case "?", "&&", "if", "else", "switch":
			if conditionDepth < 0 {
				conditionDepth = depth
			}
		case ",", ";", "const", "let", "var", "export", "module":
			if depth == conditionDepth {
				conditionDepth = -1
			}
		}
		if depth < conditionDepth {
			conditionDepth = -1
		}
		if conditionDepth >= 0 {
			return ""
		}
		return token
	})
}

// readConfig returns a config file's text without comments. The file is not evaluated, as its imports may not be installed.
func (d projectDir) readConfig(name string) string {
	return dropComments(project.ReadText(d.dir, name+".js", name+".mjs", name+".ts", name+".mts", name+".cjs", name+".cts"))
}

// findString returns the string literal assigned to key in config, cleaned as a path, or "". Unconditional settings come first.
func findString(config, key string) string {
	const literal = `['"\x60]([^'"\x60$\n]+)['"\x60]`
	const inProjectFolder = `(?:path\.)?(?:resolve|join)\(\s*(?:__dirname|import\.meta\.dirname),\s*` + literal + `\s*\)`
	setting := regexp.MustCompile(`\b` + key + `['"]?\s*[:=]\s*(?:` + literal + `|` + inProjectFolder + `)`)
	found := setting.FindStringSubmatch(dropConditional(config) + ";" + config)
	if found == nil {
		return ""
	}
	return path.Clean(found[1] + found[2])
}

// findBase returns the URL path that config assigns to key, like "/docs", or "".
func findBase(config, key string) string { return cleanBase(findString(dropConditional(config), key)) }

func cleanBase(base string) string {
	if strings.HasPrefix(base, ".") || strings.Contains(base, ":") { // relative to the page, or on another host
		return ""
	}
	return strings.TrimSuffix(path.Join("/", base), "/")
}

// findBuildOption returns the value that the build script gives to a flag or variable of tool, or "". It overrides the config file.
func (d projectDir) findBuildOption(tool, name string) string {
	option := regexp.MustCompile(`(?:^| )` + name + `[ =]['"]?([\w./@-]+)`)
	for _, command := range d.listCommands(d.Scripts["build"]) {
		found := option.FindStringSubmatch(command)
		if found != nil && strings.Contains(command, tool) {
			return path.Clean(found[1])
		}
	}
	return ""
}
