package kinds

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
)

var (
	watchedFileRE  = regexp.MustCompile(`^(?:nodemon|node --watch) ([\w./-]+\.[cm]?js|\./bin/www)$`)
	scriptAliasRE  = regexp.MustCompile(`^(?:npm run|pnpm(?: run)?|yarn(?: run)?|bun run) ([\w:-]+)$`)
	serveFolderRE  = regexp.MustCompile(`^(?:npx )?serve((?: -s| --single)?) ([\w.][\w./-]*)((?: -s| --single)?)(?: -[lp] \S+)?$`)
	serveCommandRE = regexp.MustCompile(`(^|[;&] *|npx )serve\b`)
	plainWordsRE   = regexp.MustCompile(`^[\w./:@,+-]+( +[\w./:@,+=-]+)*$`)
	scriptFileRE   = regexp.MustCompile(`^[^-].*\.[cm]?js$`)
)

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
	r.Notes = d.warnOfDevServer(d.start)
	return r, nil
}

func (d projectDir) recipeForScript(name string) Recipe {
	if r, ok := d.recipeForPM2("npm run " + name); ok {
		return r
	}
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
	case program == "node" &&
		len(words) > 1 &&
		(d.hasFile(words[1]) || scriptFileRE.MatchString(words[1])):
		return Recipe{Script: words[1], Args: words[2:]}, true
	case program == "node":
		return Recipe{Script: program, Args: words[1:]}, len(words) > 1
	case program == "bun" || program == "deno":
		return Recipe{Script: program, Args: words[1:], NeedsPort: true}, true
	}
	return Recipe{Script: words[0], Args: words[1:]},
		slices.Contains([]string{"next", "tsx", "ts-node"}, words[0]) && !project.UsesPlugAndPlay(d.dir)
}

func detectMainFile(d projectDir) (Recipe, error) {
	defaults := []string{"server.js", "app.js", "index.js", "main.js"}
	page := project.ReadText(d.dir, "index.html")
	for _, name := range append([]string{d.Main}, defaults...) {
		forBrowser := page != "" &&
			len(d.Deps) == 0 &&
			name != "server.js" &&
			!serverCodeRE.MatchString(project.ReadText(d.dir, name))
		if d.hasFile(name) && !forBrowser {
			return Recipe{Script: name}, nil
		}
	}
	if project.HasBuildScript(d.dir) && scriptFileRE.MatchString(d.Main) && page == "" {
		return Recipe{Script: d.Main}, nil
	}
	for _, name := range defaults {
		if name = "src/" + name; d.hasFile(name) &&
			page == "" &&
			len(d.Deps) > 0 &&
			!project.HasBuildScript(d.dir) {
			return Recipe{Script: name}, nil
		}
	}
	if d.hasFile("index.ts") && (d.hasFile("bun.lock") || d.hasFile("bun.lockb")) {
		return Recipe{Script: "bun", Args: []string{"index.ts"}, NeedsPort: true}, nil
	}
	return Recipe{}, nil
}

func detectProductionScript(d projectDir) (Recipe, error) {
	if d.Scripts["start:prod"] == "" || project.IsWorkspace(d.dir) {
		return Recipe{}, nil
	}
	return d.recipeForScript("start:prod"), nil
}

var webpackServerRE = regexp.MustCompile(`\b(webpack|vue-cli-service|craco|docusaurus)\b`)

// detectWebpack never falls back to the development server, which can respond to a site's host with "Invalid Host header".
func detectWebpack(d projectDir) (Recipe, error) {
	switch {
	case !d.isOnlyDevServer(d.start) || !webpackServerRE.MatchString(d.start) || !project.HasBuildScript(d.dir):
		return Recipe{}, nil
	case d.HasDep("html-webpack-plugin"):
		return Recipe{Root: cmp.Or(findString(d.readConfig("webpack.config"), `output\s*:\s*\{[^}]*\bpath`), "dist"), SPA: true}, nil
	}
	return Recipe{}, fmt.Errorf("%s is a development server; name the build's folder, usually dist or build: meshnode deploy -root DIR",
		d.start)
}
