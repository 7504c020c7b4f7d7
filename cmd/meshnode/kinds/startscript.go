package kinds

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
)

var (
	devCmdRE = regexp.MustCompile(`(^|[ /])(vite( (dev|serve|preview)\b| -|$)|(astro|next|nuxt|nuxi|react-router|remix) (dev|preview)\b|` +
		`(nuxt|next)$|(react-scripts|craco|nest|docusaurus) start\b|(ng|vue-cli-service|webpack) serve\b|webpack-dev-server|` +
		`gatsby develop|eleventy .*--serve|parcel( serve)?( \S+\.html|$)|` +
		`nodemon |ts-node-dev |tsx watch |(node|bun|bun run) --(watch|hot))`)
	watchedFileRE  = regexp.MustCompile(`^(?:nodemon|node --watch) ([\w./-]+\.[cm]?js|\./bin/www)$`)
	scriptAliasRE  = regexp.MustCompile(`^(?:npm run|pnpm(?: run)?|yarn(?: run)?|bun run) ([\w:-]+)$`)
	serveFolderRE  = regexp.MustCompile(`^(?:npx )?serve((?: -s| --single)?) ([\w.][\w./-]*)((?: -s| --single)?)(?: -[lp] \S+)?$`)
	serveCommandRE = regexp.MustCompile(`(^|[;&] *|npx )serve\b`)
	plainWordsRE   = regexp.MustCompile(`^[\w./:@,+-]+( +[\w./:@,+=-]+)*$`)
	scriptFileRE   = regexp.MustCompile(`^[^-].*\.[cm]?js$`)
)

// IsDevServer reports whether a shell command starts a development server.
func IsDevServer(line string) bool { return devCmdRE.MatchString(line) }

var customCommandRE = regexp.MustCompile(`[;&|]|nodemon|ts-node|tsx |(node|bun|run) --`)

func isOnlyDevServer(line string) bool {
	return IsDevServer(line) && !customCommandRE.MatchString(line)
}

var serverCodeRE = regexp.MustCompile(`\.listen\(|createServer|\brequire\(`)

// resolveScript returns the command of a package.json script, following one alias such as "npm run other".
func resolveScript(scripts map[string]string, name string) string {
	line := strings.TrimSpace(scripts[name])
	if next := scriptAliasRE.FindStringSubmatch(line); next != nil && scripts[next[1]] != "" && scripts["pre"+next[1]] == "" {
		return strings.TrimSpace(scripts[next[1]])
	}
	return line
}

func detectStartScript(d projectDir) (Recipe, error) {
	if d.start == "" {
		return Recipe{}, nil
	}
	if file := watchedFileRE.FindStringSubmatch(d.start); file != nil && d.Scripts["prestart"] == "" {
		return Recipe{Script: file[1], Notes: []string{fmt.Sprintf("the start script (%s) watches files, so %s runs without it", d.start,
			file[1])}}, nil
	}
	if found := serveFolderRE.FindStringSubmatch(d.start); found != nil && d.Scripts["prestart"] == "" && !d.hasFile("serve.json") &&
		project.HasBuildScript(d.dir) {
		return Recipe{Root: path.Clean(found[2]), SPA: found[1]+found[3] != ""}, nil
	}
	r := d.recipeForScript("start")
	r.Notes = DevServerWarnings(d.start)
	return r, nil
}

// DevServerWarnings returns a warning if line starts a development server, and nil otherwise.
func DevServerWarnings(line string) []string {
	if !IsDevServer(line) {
		return nil
	}
	return []string{fmt.Sprintf("warning: %s is meant for development; let the start script run what the build makes, "+
		"or name a static site's folder with -root", line)}
}

func (d projectDir) recipeForScript(name string) Recipe {
	line := resolveScript(d.Scripts, name)
	if r, isDirect := d.recipeWithoutShell(line); isDirect && d.Scripts["pre"+name]+d.Scripts["post"+name] == "" {
		return r
	}
	r := Recipe{Script: "npm", Args: []string{"run", name}}
	if name == "start" {
		r.Args = r.Args[1:]
	}
	if serveCommandRE.MatchString(line) { // the "serve" package picks a random port if another worker holds its port
		r.NeedsPort, r.PortPerWorker = true, true
	}
	if project.UsesPlugAndPlay(d.dir) {
		r.Script = project.FindYarn(d.dir)
	} else if d.DevEngines != nil { // npm fails if devEngines names another package manager
		r.Args = append(r.Args, "--force")
	}
	return r
}

func (d projectDir) recipeWithoutShell(line string) (_ Recipe, ok bool) {
	words := strings.Fields(line)
	if !plainWordsRE.MatchString(line) {
		return Recipe{}, false
	}
	switch program := words[0]; {
	case program == "node" && len(words) > 1 && (d.hasFile(words[1]) || scriptFileRE.MatchString(words[1])):
		return Recipe{Script: words[1], Args: words[2:]}, true
	case program == "node":
		return Recipe{Script: program, Args: words[1:]}, len(words) > 1
	case program == "bun" || program == "deno":
		return Recipe{Script: program, Args: words[1:], NeedsPort: true}, true
	}
	return Recipe{Script: words[0], Args: words[1:]},
		d.canRunBins && slices.Contains([]string{"next", "tsx", "ts-node"}, words[0]) && !project.UsesPlugAndPlay(d.dir)
}

func detectMainFile(d projectDir) (Recipe, error) {
	defaults := []string{"server.js", "app.js", "index.js", "main.js"}
	page := project.ReadText(d.dir, "index.html")
	for _, name := range append([]string{d.Main}, defaults...) {
		forBrowser := page != "" && len(d.Deps) == 0 && name != "server.js" && !serverCodeRE.MatchString(project.ReadText(d.dir, name))
		if d.hasFile(name) && !forBrowser {
			return Recipe{Script: name}, nil
		}
	}
	if project.HasBuildScript(d.dir) && scriptFileRE.MatchString(d.Main) && page == "" {
		return Recipe{Script: d.Main}, nil
	}
	for _, name := range defaults {
		if name = "src/" + name; d.hasFile(name) && page == "" && len(d.Deps) > 0 && !project.HasBuildScript(d.dir) {
			return Recipe{Script: name}, nil
		}
	}
	if name := "index.ts"; d.hasFile(name) && d.hasFile("bun.lock") {
		return Recipe{Script: "bun", Args: []string{name}, NeedsPort: true}, nil
	}
	return Recipe{}, nil
}

func detectProductionScript(d projectDir) (Recipe, error) {
	if d.Scripts["start:prod"] == "" || project.IsWorkspace(d.dir) {
		return Recipe{}, nil
	}
	return d.recipeForScript("start:prod"), nil
}

var webpackServerRE = regexp.MustCompile(`(webpack|vue-cli-service) serve\b|webpack-dev-server|(craco|docusaurus) start\b`)

// detectWebpack never falls back to the development server, which can respond to a site's host with "Invalid Host header".
func detectWebpack(d projectDir) (Recipe, error) {
	switch {
	case !isOnlyDevServer(d.start) || !webpackServerRE.MatchString(d.start) || !project.HasBuildScript(d.dir):
		return Recipe{}, nil
	case d.HasDep("html-webpack-plugin"):
		return Recipe{Root: "dist", SPA: true}, nil
	}
	return Recipe{}, fmt.Errorf("%s is a development server; name the build's folder, usually dist or build: meshnode deploy -root DIR",
		d.start)
}
