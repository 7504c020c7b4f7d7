package kinds

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
)

var migrationRE = regexp.MustCompile(`(?i)migrat|\bseed|\bdb[: ]`)

// recipeForPM2 returns what a line means by its commands of PM2. ok is false if it starts no script through PM2.
func (d projectDir) recipeForPM2(text string) (r Recipe, ok bool) {
	line := d.readPM2Line(text)
	if len(line.starts) == 0 || slices.ContainsFunc(line.starts, PM2Start.IsFile) {
		return Recipe{}, false
	}
	// PM2 would run them once, and not for each worker. But any other command may write files that each server needs.
	isOther := func(command string) bool { return !migrationRE.MatchString(command) }
	var steps []Process
	if len(line.before) > 0 && !slices.ContainsFunc(line.before, isOther) {
		steps = []Process{newReleaseStep(line.before)}
		line.before = nil
	}
	r = d.recipeForStart(line.starts[0], line.before)
	r.Others = steps
	for _, start := range line.starts[1:] {
		other := d.recipeForStart(start, nil)
		r.Others = append(r.Others, Process{Name: cmp.Or(start.Options["name"], project.ScriptName(start.Target)), Script: other.Script,
			Args: other.Args, Command: other.CommandLine(), PM2: other.PM2, IsImplied: true})
	}
	return r, true
}

func newReleaseStep(commands []string) Process {
	command := strings.Join(commands, " && ")
	return Process{Name: "release", Script: command, Command: command, IsImplied: true}
}

// addProcesses joins two steps, as a project has one.
func addProcesses(all []Process, more ...Process) []Process {
	for _, p := range more {
		if at := slices.IndexFunc(all, Process.IsStep); at >= 0 && p.IsStep() {
			all[at] = newReleaseStep(slices.Compact([]string{all[at].Command, p.Command}))
		} else {
			all = append(all, p)
		}
	}
	return all
}

func (d projectDir) recipeForStart(start PM2Start, before []string) Recipe {
	if root := start.Options["serve"]; root != "" {
		return Recipe{Root: path.Join(start.Dir, root), SPA: start.Options["spa"] != ""}
	}
	program := start.listProgramWords()
	if len(before) > 0 || start.Wrapper != "" || strings.Contains(start.args.String(), "$") {
		return recipeWithShell(start, program, before)
	}
	r := Recipe{Script: program[0], Args: slices.Concat(program[1:], start.args.Words), PM2: &start}
	if inDir := path.Join(start.Dir, r.Script); start.Dir != "" && (d.hasFile(inDir) || scriptFileRE.MatchString(inDir)) {
		r.Script = inDir
	}
	runner := cmp.Or(appfile.Interpreters()[path.Ext(r.Script)], strings.Fields(r.Script + " -")[0])
	r.NeedsPort = !appfile.StartsNode([]string{runner}) && !strings.Contains(r.Script, "node_modules/") && !d.hasFile(r.Script)
	return r
}

// listProgramWords returns the interpreter and its arguments, if PM2 is told any, and the target.
func (s PM2Start) listProgramWords() []string {
	interpreter, options := s.Options["interpreter"], strings.Fields(s.Options["node-args"])
	if interpreter == "" && len(options) > 0 && strings.ContainsAny(s.Target, "./") {
		interpreter = cmp.Or(appfile.Interpreters()[path.Ext(s.Target)], "node")
	}
	isManager := slices.Contains([]string{"npm", "yarn", "pnpm"}, s.Target) // no interpreter finds these by their name
	isDefault := interpreter == "node" && len(options) == 0 && scriptFileRE.MatchString(s.Target)
	if interpreter == "" ||
		interpreter == "none" ||
		isManager ||
		isDefault {
		return []string{s.Target}
	}
	return slices.Concat([]string{interpreter}, options, []string{s.Target})
}

// recipeWithShell runs the line as npm runs a script, so that it finds the project's programs, and its listen calls are intercepted.
func recipeWithShell(start PM2Start, program, before []string) Recipe {
	if interpreter := appfile.Interpreters()[path.Ext(program[0])]; interpreter != "" && !strings.Contains(program[0], " ") {
		program = append([]string{interpreter}, program...)
	}
	words := []string{start.Wrapper}
	if len(program) == 1 { // it may be a line itself, as in: pm2 start "npm run serve"
		words = append(words, program[0])
	} else {
		for _, word := range program {
			words = append(words, api.ShellQuote(word))
		}
	}
	command := inFolder(start.Dir, strings.TrimSpace(strings.Join(append(words, start.args.Raw...), " ")))
	start.Dir = ""
	return Recipe{Script: "npx", Args: []string{"-c", strings.Join(append(before, command), " && ")}, PM2: &start}
}

// PM2File is an app file that a project's Procfile or start script gives to PM2.
type PM2File struct {
	PM2Start
	Origin string    // "the Procfile" or "the start script"
	Only   []string  // the apps that its commands name; empty for all
	Others []Process // the Procfile's other lines, and the step that the commands before PM2's make
	// HasProcfile is set if Others may hold lines of a Procfile.
	HasProcfile bool
}

// Path is relative to the project.
func (f PM2File) Path() string { return path.Join(f.Dir, f.Target) }

// FindPM2File returns nil unless the project starts by an app file. The Procfile's line web takes precedence over the start script.
func FindPM2File(dir string) *PM2File {
	manifest, _ := project.ReadManifest(dir) // Detect reports it
	d := projectDir{dir: dir, Manifest: manifest, start: resolveScript(manifest.Scripts, "start")}
	lines, _ := parseProcfile(project.ReadText(dir, "Procfile"))
	file := &PM2File{Origin: "the Procfile"}
	if !slices.ContainsFunc(lines, Process.isWeb) && d.start != "" {
		file.Origin = "the start script"
		lines = append(lines, Process{Name: "web", Command: "npm start"})
	}
	main := max(slices.IndexFunc(lines, Process.isWeb), 0)
	if len(lines) == 0 || !file.addLine(d, lines[main].Command) {
		return nil
	}
	for _, line := range slices.Delete(lines, main, main+1) {
		if !line.StartsByItself() || !file.addLine(d, line.Command) {
			file.Others = addProcesses(file.Others, d.resolveProcess(line))
			file.HasProcfile = true
		}
	}
	if slices.Contains(file.Only, "") {
		file.Only = nil
	}
	return file
}

// addLine reports whether a line starts the file. The first line that starts any decides which file that is.
func (f *PM2File) addLine(d projectDir, text string) (startsFile bool) {
	line := d.readPM2Line(text)
	for _, start := range line.starts {
		if f.Target == "" && start.IsFile() {
			f.PM2Start = start
		}
		if f.Target != "" && path.Join(start.Dir, start.Target) == f.Path() {
			f.Only = append(f.Only, strings.Split(strings.ReplaceAll(start.Options["only"], " ", ","), ",")...)
			startsFile = true
		}
	}
	if startsFile && len(line.before) > 0 {
		f.Others = addProcesses(f.Others, newReleaseStep(line.before))
	}
	return startsFile
}

// FindPM2Script returns the command of PM2 by which the project's main app starts a script, or nil.
func FindPM2Script(dir string) *PM2Start {
	r, _ := Detect(dir) // on error there is none
	return r.PM2
}

var defaultValueRE = regexp.MustCompile(`^\$\{(\w+):?-(.*)\}$`)

// Option returns an option's value. One that a shell would take from a variable comes from the command's own or from lookup.
func (s PM2Start) Option(name string, lookup func(variable string) string) string {
	value := s.Options[name]
	if !strings.HasPrefix(value, "$") {
		return value
	}
	variable, fallback := strings.Trim(value, "${}"), ""
	if found := defaultValueRE.FindStringSubmatch(value); found != nil {
		variable, fallback = found[1], found[2]
	}
	for _, entry := range slices.Backward(s.Variables) {
		if own, isSet := strings.CutPrefix(entry, variable+"="); isSet {
			return own
		}
	}
	return cmp.Or(lookup(variable), fallback)
}
