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
	Script string // a file, a program, or a line of a shell
	Args   []string
}

// IsStep reports whether it runs once before the others.
func (p Process) IsStep() bool { return p.Name == "release" }

var procfileLine = regexp.MustCompile(`(?m)^([\w-]+):[ \t]*(\S.*?)[ \t]*$`)

func readProcfile(f folder) (r Recipe, err error) {
	var others []Process
	for _, line := range procfileLine.FindAllStringSubmatch(project.ReadText(f.dir, "Procfile"), -1) {
		name, command := line[1], line[2]
		one, isDirect := f.runDirectly(command)
		if script := strings.TrimPrefix(command, "npm run "); command == "npm start" && f.start != "" {
			one = f.runScript("start")
		} else if script != command && f.Scripts[script] != "" {
			one = f.runScript(script)
		} else if !isDirect {
			one = Recipe{Script: command, NeedsPort: !plainWords.MatchString(command) || !appfile.StartsNode(strings.Fields(command))}
		}
		switch {
		case name == "web" && (command == "npm start" && IsDevServer(f.start) || f.hasFile("go.mod")): // another row knows better
		case name == "web":
			r = one
			r.Notes = WarnOfDevServer(command)
		case name != "console": // Heroku runs that one only on request
			others = append(others, Process{name, one.Script, one.Args})
		}
	}
	if r.Script == "" && len(others) > 0 {
		return f.withoutWebLine(others)
	}
	r.Others = others
	return r, nil
}

// withoutWebLine lets the rest of the table say what web is. If that finds nothing, the first worker is the main app.
func (f folder) withoutWebLine(others []Process) (Recipe, error) {
	for _, row := range table()[1:] {
		r, err := row.read(f)
		isWorker := func(p Process) bool { return p.Script == r.Script && slices.Equal(p.Args, r.Args) }
		if err != nil || r.Script+r.Root != "" {
			r.Others = slices.DeleteFunc(others, isWorker)
			return r, err
		}
	}
	i := slices.IndexFunc(others, func(p Process) bool { return !p.IsStep() })
	if i < 0 {
		return Recipe{}, nil
	}
	return Recipe{Script: others[i].Script, Args: others[i].Args, Others: slices.Concat(others[:i], others[i+1:])}, nil
}
