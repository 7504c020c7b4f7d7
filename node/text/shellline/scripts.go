package shellline

import "regexp"

// BuildScript names the script of a package.json that builds it; empty if it has none. On Heroku, heroku-postbuild replaces build.
func BuildScript(scripts map[string]string, hasProcfile bool) string {
	switch {
	case scripts["heroku-postbuild"] != "" && (hasProcfile || scripts["build"] == ""):
		return "heroku-postbuild"
	case scripts["build"] != "":
		return "build"
	}
	return ""
}

var omitsDevPackages = regexp.MustCompile(`--omit|--prod|--only|\bprune\b|NODE_ENV=\S+ +(npm|pnpm|yarn) +(ci|i|install)\b`)

// KeepDevPackages returns variables with which an install within a script brings the packages for development, despite
// NODE_ENV=production. They would also beat npm's --omit, so there are none if the line or a script asks for that.
func KeepDevPackages(line string, scripts map[string]string) []string {
	for _, script := range scripts {
		line += "\n" + script
	}
	if omitsDevPackages.MatchString(line) {
		return nil
	}
	return []string{"npm_config_include=dev"}
}
