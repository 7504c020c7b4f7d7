package kinds

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/appfile"
)

// Process is a line of a Procfile.
type Process struct {
	Name    string
	Script  string // file, program or shell command
	Args    []string
	Command string    // as written
	PM2     *PM2Start // the command that Script comes from, if any

	IsImplied bool // it has no line of its own, but is part of one that runs PM2
}

func (p Process) isWeb() bool { return strings.EqualFold(p.Name, "web") }

// IsStep reports whether p is a step: a process that runs once per deploy, before the others start.
func (p Process) IsStep() bool { return strings.EqualFold(p.Name, "release") }

var (
	procfileLineRE = regexp.MustCompile(`^([\w-]+)(?:\s*:\s*|\s+)([^\s:].*)$`)
	workerNameRE   = regexp.MustCompile(`(?i)^(worker.*|.*worker[\d_-]*|clock|scheduler|queue|consumer|bot|sidekiq|resque|celery|beat)$`)
)

// StartsByItself reports whether p has a usual name. Any other line may be a task that must only run on demand.
func (p Process) StartsByItself() bool {
	return p.IsStep() || p.IsImplied || workerNameRE.MatchString(p.Name)
}

// MayBeMain reports whether p can be the main app of an existing project without a web process.
func (p Process) MayBeMain() bool { return !p.IsStep() && p.Name != "console" }

// CheckMainLine fails if the only thing to run is a Procfile line that does not start by itself.
func (r Recipe) CheckMainLine() error {
	if r.Line == "" || workerNameRE.MatchString(r.Line) {
		return nil
	}
	return fmt.Errorf("the Procfile has no line web or worker; if %s should keep running, give it one of these names", r.Line)
}

func parseProcfile(text string) (lines []Process, warnings []string) {
	const maxWarnings = 5
	for i, line := range strings.Split(strings.NewReplacer("\r", "\n", "\u00a0", " ").Replace(text), "\n") {
		line = strings.TrimSpace(line)
		found := procfileLineRE.FindStringSubmatch(line)
		if found == nil {
			if line != "" && line[0] != '#' {
				warnings = append(warnings, fmt.Sprintf("warning: line %d of the Procfile is ignored; write it as NAME: COMMAND", i+1))
			}
			continue
		}
		isRepeated := func(p Process) bool { return strings.EqualFold(p.Name, found[1]) }
		if slices.ContainsFunc(lines, isRepeated) {
			warnings = append(warnings, fmt.Sprintf("warning: line %d of the Procfile replaces the earlier %s; remove one", i+1, found[1]))
		}
		lines = append(slices.DeleteFunc(lines, isRepeated), Process{Name: found[1], Command: found[2]})
	}
	if more := len(warnings) - maxWarnings; more > 0 {
		warnings = append(warnings[:maxWarnings], fmt.Sprintf("warning: %d more lines of the Procfile have such faults", more))
	}
	return lines, warnings
}

// recipeForLine returns what a line of a Procfile runs.
func (d projectDir) recipeForLine(command string) Recipe {
	if r, ok := d.recipeForPM2(command); ok {
		return r
	}
	script := strings.TrimPrefix(command, "npm run ")
	switch r, isDirect := d.recipeWithoutShell(command); {
	case command == "npm start" && d.start != "":
		return d.recipeForScript("start")
	case script != command && d.Scripts[script] != "":
		return d.recipeForScript(script)
	case isDirect:
		return r
	}
	return Recipe{Script: command, NeedsPort: !plainWordsRE.MatchString(command) || !appfile.StartsNode(strings.Fields(command))}
}

func (d projectDir) resolveProcess(line Process) Process {
	r := d.recipeForLine(line.Command)
	line.Script, line.Args, line.PM2 = r.Script, r.Args, r.PM2
	return line
}

func detectProcfile(d projectDir) (r Recipe, err error) {
	var others []Process
	for _, line := range d.procfile {
		switch command := line.Command; {
		case !line.isWeb():
			others = addProcesses(others, d.resolveProcess(line))
			if line.StartsByItself() {
				others = addProcesses(others, d.recipeForLine(command).Others...)
			}
		case (command == "npm start" && d.startsDevServer(d.start)) || d.hasFile("go.mod"): // detect the web process instead
		default:
			r = d.recipeForLine(command)
			r.Notes = d.warnOfDevServer(command)
		}
	}
	others = addProcesses(others, r.Others...)
	if r.Script+r.Root == "" && len(others) > 0 {
		return d.detectWebProcess(others)
	}
	r.Others = others
	return r, nil
}

// detectWebProcess tries the project kinds after Procfile if there is no usable web line. Otherwise the first worker is the main app.
func (d projectDir) detectWebProcess(others []Process) (Recipe, error) {
	for _, kind := range allKinds()[1:] {
		r, err := kind.detect(d)
		isDuplicate := func(p Process) bool { return p.Script == r.Script && slices.Equal(p.Args, r.Args) }
		if err != nil || r.Script+r.Root != "" {
			r.Others = addProcesses(slices.DeleteFunc(others, isDuplicate), r.Others...)
			return r, err
		}
	}
	i := slices.IndexFunc(others, func(p Process) bool { return workerNameRE.MatchString(p.Name) })
	if i < 0 {
		i = slices.IndexFunc(others, Process.MayBeMain)
	}
	if i < 0 {
		return Recipe{}, nil
	}
	return Recipe{Line: others[i].Name, Script: others[i].Script, Args: others[i].Args, PM2: others[i].PM2,
		Others: slices.Concat(others[:i], others[i+1:])}, nil
}
