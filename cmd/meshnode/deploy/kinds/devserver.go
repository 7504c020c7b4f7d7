package kinds

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	separatorRE    = regexp.MustCompile(`[;&|]+`)
	runsScriptsRE  = regexp.MustCompile(`\b(npm|pnpm|yarn|bun run|run-[ps])\b`)
	setsVariableRE = regexp.MustCompile(`(?i)^\s*((export|set) +\S+=.*)?$`)
	watcherRE      = regexp.MustCompile(`\b(nodemon|(ts-)?node-dev|tsx watch)( |$)|\b(node|tsx|bun|deno)( run)?( -\S+)* --(watch|hot)\b`)
	// These tools have no server for production, so whatever they serve is for development.
	bundlerRE = regexp.MustCompile(`^(vite|webpack(-cli)?|rspack|rsbuild|parcel|ng|ember|nest|vue-cli-service|craco|rescripts|` +
		`react-app-rewired|react-scripts(-ts)?)$`)
	servesByDefaultRE = regexp.MustCompile(`^(vite|next|nuxt|parcel|rsbuild|webpack-dev-server)$`)
	launcherRE        = regexp.MustCompile(
		`^(npx|bunx|npm|pnpm|yarn|bun|run|exec|(cross-)?env|env-cmd|dotenv|concurrently|-.*|.*=.*|.*\.env.*)$`)
)

// listCommands splits a shell line into its commands, and replaces those that run scripts of package.json by these scripts' commands.
func (d projectDir) listCommands(line string) (commands []string) {
	seen := make(map[string]bool)
	for queue := separatorRE.Split(line, -1); len(queue) > 0; queue = queue[1:] {
		command, length := queue[0], len(queue)
		for _, word := range strings.Fields(command) {
			name := strings.TrimPrefix(strings.Trim(word, `"'`), "npm:")
			if runsScriptsRE.MatchString(command) && d.Scripts[name] != "" && !seen[name] {
				seen[name], queue = true, append(queue, separatorRE.Split(d.Scripts[name], -1)...)
			}
		}
		if len(queue) == length || strings.Contains(command, "concurrently") { // which also takes commands as its arguments
			commands = append(commands, strings.TrimSpace(command))
		}
	}
	return commands
}

// isDevCommand reports whether one command starts the development server of a build tool.
func (d projectDir) isDevCommand(command string) bool {
	words := slices.DeleteFunc(strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(command)), launcherRE.MatchString)
	for i, word := range words {
		tool, args := strings.TrimSuffix(path.Base(word), ".js"), words[i+1:]
		hasVerb := func(verbs ...string) bool {
			return slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(verbs, arg) })
		}
		switch {
		case word == "cd" ||
			word == "echo" ||
			word == "serve" ||
			word == "http-server": // the rest names no program
			return false
		case scriptFileRE.MatchString(word) && !strings.Contains(word, "node_modules"): // the project's own file
			return word == "scripts/start.js" && d.HasDep("react-dev-utils") // written by "react-scripts eject"
		case tool != "node" &&
			len(args) > 0 &&
			devVerbRE.MatchString(args[0]) &&
			(i == 0 || d.HasDep(tool)),
			bundlerRE.MatchString(tool) && hasVerb("dev", "start", "serve", "server", "s"),
			servesByDefaultRE.MatchString(tool) && !hasVerb("build", "start", "generate", "export", "telemetry", "prepare"),
			tool == "docusaurus" && hasVerb("start"),
			tool == "eleventy" && strings.Contains(command, "--serve"):
			return true
		}
	}
	return false
}

var devVerbRE = regexp.MustCompile(`^(\w+:)?(dev|develop|preview)$`)

// startsDevServer reports whether any command of a shell line is meant for development.
func (d projectDir) startsDevServer(line string) bool {
	return slices.ContainsFunc(d.listCommands(line), func(command string) bool {
		return d.isDevCommand(command) || watcherRE.MatchString(command)
	})
}

// isOnlyDevServer reports whether nothing of the project's own is lost if the build's output replaces a shell line.
func (d projectDir) isOnlyDevServer(line string) bool {
	commands := slices.DeleteFunc(d.listCommands(line), setsVariableRE.MatchString)
	return len(commands) == 1 && d.isDevCommand(commands[0]) && !watcherRE.MatchString(commands[0]) &&
		!strings.Contains(commands[0], "concurrently")
}

// DevServerWarnings returns a warning if line starts a development server, and nil otherwise.
func DevServerWarnings(line string) []string { return projectDir{}.warnOfDevServer(line) }

func (d projectDir) warnOfDevServer(line string) []string {
	if !d.startsDevServer(line) {
		return nil
	}
	return []string{fmt.Sprintf("warning: %s is meant for development; let the start script run what the build makes, "+
		"or name a static site's folder with -root", line)}
}
