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
	devServer = regexp.MustCompile(`(^|[ /])(vite( (dev|serve|preview)\b| -|$)|(astro|next|nuxt|nuxi|react-router|remix) (dev|preview)\b|` +
		`(nuxt|next)$|(react-scripts|craco|nest|docusaurus) start\b|(ng|vue-cli-service|webpack) serve\b|webpack-dev-server|` +
		`gatsby develop|eleventy .*--serve|parcel( serve)?( \S+\.html|$)|` +
		`nodemon |ts-node-dev |tsx watch |(node|bun|bun run) --(watch|hot))`)
	runsWatchedFile = regexp.MustCompile(`^(?:nodemon|node --watch) ([\w./-]+\.[cm]?js|\./bin/www)$`)
	passesOn        = regexp.MustCompile(`^(?:npm run|pnpm(?: run)?|yarn(?: run)?|bun run) ([\w:-]+)$`)
	servesFolder    = regexp.MustCompile(`^(?:npx )?serve((?: -s| --single)?) ([\w.][\w./-]*)((?: -s| --single)?)(?: -[lp] \S+)?$`)
	runsServe       = regexp.MustCompile(`(^|[;&] *|npx )serve\b`)
	plainWords      = regexp.MustCompile(`^[\w./:@,+-]+( +[\w./:@,+=-]+)*$`)
	scriptFile      = regexp.MustCompile(`^[^-].*\.[cm]?js$`)
)

// IsDevServer reports whether a line of a shell starts a server that is meant for development.
func IsDevServer(line string) bool { return devServer.MatchString(line) }

var doesMore = regexp.MustCompile(`[;&|]|nodemon|ts-node|tsx |(node|bun|run) --`)

// isOnlyDevServer reports whether a line does nothing but start a framework's own development server.
func isOnlyDevServer(line string) bool { return IsDevServer(line) && !doesMore.MatchString(line) }

var startsServer = regexp.MustCompile(`\.listen\(|createServer|\brequire\(`)

// resolveScript returns the line of a script, or that of the one to which it only passes on.
func resolveScript(scripts map[string]string, name string) string {
	line := strings.TrimSpace(scripts[name])
	if next := passesOn.FindStringSubmatch(line); next != nil && scripts[next[1]] != "" && scripts["pre"+next[1]] == "" {
		return strings.TrimSpace(scripts[next[1]])
	}
	return line
}

func readStartScript(f folder) (Recipe, error) {
	if f.start == "" {
		return Recipe{}, nil
	}
	if file := runsWatchedFile.FindStringSubmatch(f.start); file != nil && f.Scripts["prestart"] == "" {
		return Recipe{Script: file[1], Notes: []string{fmt.Sprintf("the start script (%s) watches files, so %s runs without it", f.start,
			file[1])}}, nil
	}
	if found := servesFolder.FindStringSubmatch(f.start); found != nil && f.Scripts["prestart"] == "" && !f.hasFile("serve.json") &&
		project.HasBuildScript(f.dir) {
		return Recipe{Root: path.Clean(found[2]), SPA: found[1]+found[3] != ""}, nil
	}
	r := f.runScript("start")
	r.Notes = WarnOfDevServer(f.start)
	return r, nil
}

// WarnOfDevServer returns the warning for a line that is going to run, if it needs one.
func WarnOfDevServer(line string) []string {
	if !IsDevServer(line) {
		return nil
	}
	return []string{fmt.Sprintf("warning: %s is meant for development; let the start script run what the build makes, "+
		"or name a static site's folder with -root", line)}
}

// runScript returns the recipe for a script of package.json.
func (f folder) runScript(name string) Recipe {
	line := resolveScript(f.Scripts, name)
	if r, isDirect := f.runDirectly(line); isDirect && f.Scripts["pre"+name]+f.Scripts["post"+name] == "" {
		return r
	}
	r := Recipe{Script: "npm", Args: []string{"run", name}}
	if name == "start" {
		r.Args = r.Args[1:]
	}
	if runsServe.MatchString(line) { // it takes a random port if another worker has the one that it wants
		r.NeedsPort, r.HasOwnPorts = true, true
	}
	if project.UsesPlugAndPlay(f.dir) {
		r.Script = project.Yarn(f.dir)
	} else if f.DevEngines != nil { // npm refuses a project that names another package manager there
		r.Args = append(r.Args, "--force")
	}
	return r
}

// runDirectly returns the recipe for a line that needs neither a shell nor npm.
func (f folder) runDirectly(line string) (_ Recipe, ok bool) {
	words := strings.Fields(line)
	if !plainWords.MatchString(line) {
		return Recipe{}, false
	}
	switch program := words[0]; {
	case program == "node" && len(words) > 1 && (f.hasFile(words[1]) || scriptFile.MatchString(words[1])):
		return Recipe{Script: words[1], Args: words[2:]}, true
	case program == "node":
		return Recipe{Script: program, Args: words[1:]}, len(words) > 1
	case program == "bun" || program == "deno":
		return Recipe{Script: program, Args: words[1:], NeedsPort: true}, true
	}
	return Recipe{Script: words[0], Args: words[1:]},
		f.direct && slices.Contains([]string{"next", "tsx", "ts-node"}, words[0]) && !project.UsesPlugAndPlay(f.dir)
}

func readMainFile(f folder) (Recipe, error) {
	usual := []string{"server.js", "app.js", "index.js", "main.js"}
	page := project.ReadText(f.dir, "index.html")
	for _, name := range append([]string{f.Main}, usual...) {
		isOfPage := page != "" && len(f.Needs) == 0 && name != "server.js" && !startsServer.MatchString(project.ReadText(f.dir, name))
		if f.hasFile(name) && !isOfPage {
			return Recipe{Script: name}, nil
		}
	}
	if project.HasBuildScript(f.dir) && scriptFile.MatchString(f.Main) && page == "" {
		return Recipe{Script: f.Main}, nil
	}
	for _, name := range usual {
		if name = "src/" + name; f.hasFile(name) && page == "" && len(f.Needs) > 0 && !project.HasBuildScript(f.dir) {
			return Recipe{Script: name}, nil
		}
	}
	if name := "index.ts"; f.hasFile(name) && f.hasFile("bun.lock") {
		return Recipe{Script: "bun", Args: []string{name}, NeedsPort: true}, nil
	}
	return Recipe{}, nil
}

func readProductionScript(f folder) (Recipe, error) {
	if f.Scripts["start:prod"] == "" {
		return Recipe{}, nil
	}
	return f.runScript("start:prod"), nil
}
