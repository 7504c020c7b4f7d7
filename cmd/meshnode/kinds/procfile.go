package kinds

import (
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/appfile"
)

// Process is a line of a Procfile.
type Process struct {
	Name   string
	Script string // file, program or shell command
	Args   []string
}

// IsStep reports whether p is a step: a process that runs once per deploy, before the others start.
func (p Process) IsStep() bool { return p.Name == "release" }

var procfileLineRE = regexp.MustCompile(`(?m)^([\w-]+):[ \t]*(\S.*?)[ \t]*$`)

func detectProcfile(d projectDir) (r Recipe, err error) {
	var others []Process
	for _, line := range procfileLineRE.FindAllStringSubmatch(project.ReadText(d.dir, "Procfile"), -1) {
		name, command := line[1], line[2]
		recipe, isDirect := d.recipeWithoutShell(command)
		if script := strings.TrimPrefix(command, "npm run "); command == "npm start" && d.start != "" {
			recipe = d.recipeForScript("start")
		} else if script != command && d.Scripts[script] != "" {
			recipe = d.recipeForScript(script)
		} else if !isDirect {
			recipe = Recipe{Script: command, NeedsPort: !plainWordsRE.MatchString(command) || !appfile.StartsNode(strings.Fields(command))}
		}
		switch {
		case name == "web" && (command == "npm start" && IsDevServer(d.start) || d.hasFile("go.mod")): // detect the web process instead
		case name == "web":
			r = recipe
			r.Notes = DevServerWarnings(command)
		case name != "console": // Heroku runs console only on demand
			others = append(others, Process{name, recipe.Script, recipe.Args})
		}
	}
	if r.Script == "" && len(others) > 0 {
		return d.detectWebProcess(others)
	}
	r.Others = others
	return r, nil
}

// detectWebProcess tries the project kinds after Procfile if there is no usable web line. Otherwise the first non-step is the main app.
func (d projectDir) detectWebProcess(others []Process) (Recipe, error) {
	for _, kind := range allKinds()[1:] {
		r, err := kind.detect(d)
		isDuplicate := func(p Process) bool { return p.Script == r.Script && slices.Equal(p.Args, r.Args) }
		if err != nil || r.Script+r.Root != "" {
			r.Others = slices.DeleteFunc(others, isDuplicate)
			return r, err
		}
	}
	i := slices.IndexFunc(others, func(p Process) bool { return !p.IsStep() })
	if i < 0 {
		return Recipe{}, nil
	}
	return Recipe{Script: others[i].Script, Args: others[i].Args, Others: slices.Concat(others[:i], others[i+1:])}, nil
}
