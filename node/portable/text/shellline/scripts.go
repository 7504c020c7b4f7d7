package shellline

import "regexp"

// BuildScript returns the name of the build script in a package.json, or "". On Heroku, heroku-postbuild replaces build.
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

// DevPackagesEnv returns variables that make an install inside a script include devDependencies despite NODE_ENV=production. They would
// also override npm's --omit, so the result is nil if line or a script omits these packages on purpose.
func DevPackagesEnv(line string, scripts map[string]string) []string {
	for _, script := range scripts {
		line += "\n" + script
	}
	if omitsDevPackages.MatchString(line) {
		return nil
	}
	return []string{"npm_config_include=dev"}
}
