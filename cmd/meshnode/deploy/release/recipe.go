package release

import (
	"cmp"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// chooseScript takes what to run from the request, from the kind of project or from the last deploy. Nil Args mean unchanged.
func (d *draft) chooseScript(m project.Manifest, old spec.App, desc api.Description) (r kinds.Recipe, err error) {
	var reason string
	switch {
	case d.name != "" || d.Args != nil:
		r, reason = kinds.Recipe{Script: d.name, Args: d.Args}, "the command names it"
	case !d.flags.HasConnect() &&
		(old.Name == "" ||
			desc.Kind != "" ||
			(desc.Start && kinds.FindPM2Script(d.Dir) != nil)):
		r, err = d.chooseRecipe(old)
		r.Args, reason = append([]string{}, r.Args...), "detected: "+r.Kind
		d.command, d.mayBeGenerated = d.buildCommandOr(cmp.Or(d.command, r.Build)), project.HasBuildScript(d.Dir)
		d.folder.IsFramework = r.IsFramework
	default:
		r.Script, r.Args, err = d.chooseDefaultScript(m, old, desc.Start)
		reason = "the last deploy chose it"
	}
	choice := cmp.Or(strings.TrimSpace(r.CommandLine()), "the same command")
	if r.Script == "" && d.Options.Root() != "" {
		choice, reason = "the files in "+d.Options.Root(), "-root names them"
	} else if r.Root != "" {
		choice = "the files in " + r.Root
	}
	d.decisions = append(d.decisions, Decision{"runs", choice, reason})
	return r, err
}

// detectRecipe lets an existing app stay what it is, where the sources allow more than one answer.
func (d *draft) detectRecipe(old spec.App) (kinds.Recipe, error) {
	r, err := kinds.Detect(d.Dir)
	if err == nil && r.Line != "" {
		r, err = d.chooseMainLine(r, old)
	}
	if r.StaticRoot != "" && (old.IsFileServer() || d.flags.Root() != "") {
		r.Root, r.Script, r.Args, r.HostsVariable, r.Notes = r.StaticRoot, "", nil, "", nil
	}
	if d.flags.Root() == "" || r.IsFramework || r.Script != "" { // with -root, a framework's site still needs its base path
		d.recipe = r
	}
	return r, err
}

// chooseRecipe detects the kind of project, such as Next.js, and sets the flags it implies.
func (d *draft) chooseRecipe(old spec.App) (kinds.Recipe, error) {
	r, err := d.detectRecipe(old)
	switch {
	case d.flags.Root() != "" && r.Script == "":
		if r.SPA || slices.Contains(old.Command, "-spa") {
			return kinds.Recipe{}, errors.Join(d.flags.SetDefault("spa", "true"), d.flags.Serve(d.flags.Root(), "", nil, nil))
		}
		return kinds.Recipe{}, d.flags.Serve(d.flags.Root(), "", nil, nil)
	case err != nil:
		return r, UsageError{err}
	case r.Root == "." && old.Name != "" && !old.IsFileServer():
		return r, usagef("the script of %s is gone; name it, or to publish this whole folder: -root .", old.Name)
	case r.Root != "":
		if old.IsFileServer() {
			r.SPA = slices.Contains(old.Command, "-spa")
		}
		err = errors.Join(d.flags.SetDefault("spa", strconv.FormatBool(r.SPA)),
			d.flags.Serve(filepath.Join(d.Dir, r.Root), "", nil, nil))
	case r.NeedsPort &&
		old.Name == "" &&
		!d.flags.IsSet("host") &&
		!d.flags.IsSet("path"):
		err = d.flags.SetDefault("port", project.DefaultPort)
	}
	if r.PortPerWorker && old.Name == "" {
		err = errors.Join(err, d.flags.SetDefault("mode", string(spec.ModePort)))
	}
	isSite := d.flags.IsSet("host") || d.flags.IsSet("path")
	if r.RendersPages() && isSite && old.Name == "" {
		err = errors.Join(err, d.flags.SetDefault("compress", "true"))
	}
	d.folder.Kind, d.folder.TracksStart = r.Kind, true
	if old.Name == "" && r.IsFramework {
		d.Logf("detected %s: %s", r.Kind, cmp.Or(strings.TrimSpace(r.CommandLine()), "serving the files in "+r.Root))
	}
	for _, note := range r.Notes {
		d.Logf("%s", note)
	}
	return r, err
}

// chooseDefaultScript picks the script for an app that was not set up by kinds.Detect. It returns package.json's start command, or "" to
// keep the previous command or serve static files. followsStart means that the last deploy took its command from package.json.
func (d *draft) chooseDefaultScript(m project.Manifest, old spec.App, followsStart bool) (script string, args []string, err error) {
	awaitsBuild := !d.isBuilt && (d.command != "" || d.history.BuildOn == BuildOnServer ||
		(d.history.BuildOn == BuildAuto && !d.folder.IsInstalled()))
	script, args = m.StartCommand(d.Dir, awaitsBuild || slices.Contains(old.Command, filepath.Join(d.Dir, secondWord(m.Scripts["start"]))))
	if script == "npm" && followsStart {
		for _, warning := range kinds.DevServerWarnings(m.Scripts["start"]) {
			d.Logf("%s", warning)
		}
	}
	if len(listProcessSuffixes(d.Dir)) > 0 {
		d.Logf("%s was first deployed without its Procfile, which is still ignored; to run all its lines: meshnode init -yaml", old.Name)
	}
	if args == nil {
		args = []string{}
	}
	canKeep := old.Name != "" &&
		(project.CanRunIn(old, d.folder.Root) || awaitsBuild || project.HasBuildScript(d.Dir))
	oldCmd, startCmd := strings.Join(old.Command, " "), strings.Join(append([]string{path.Clean(script)}, args...), " ")
	switch {
	case script == "" &&
		d.flags.Root() != "" &&
		(old.Name == "" || old.IsFileServer()):
		return "", nil, d.flags.Serve(d.flags.Root(), "", nil, nil)
	case canKeep && !followsStart:
		d.folder.TracksStart = strings.HasSuffix(oldCmd, "/"+startCmd) || oldCmd == startCmd
		if !d.folder.TracksStart && len(m.Scripts["start"]) > 0 {
			d.Logf("%s keeps its command: %s; to use the start script of package.json: meshnode deploy -n %s npm -- start", old.Name,
				strings.ReplaceAll(oldCmd, d.folder.Root+"/", ""), api.ShellQuote(old.Name))
		}
		return "", nil, nil
	case script == "" && canKeep:
		return "", nil, nil
	case script == "" && stat.IsRegular(filepath.Join(d.Dir, "index.html")) && m.Scripts["build"] == "":
		d.recipe.Root = "."
		return "", nil, d.flags.Serve(d.Dir, "", nil, nil)
	case script == "":
		return "", nil, usagef("what runs in %s? name its script, or write an app file: meshnode init -yaml", d.Dir)
	}
	d.folder.TracksStart = true
	return script, args, nil
}

func secondWord(line string) string { return append(strings.Fields(line), "", "-")[1] }
