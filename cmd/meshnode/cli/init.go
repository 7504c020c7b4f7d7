package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

func initVerb() verb {
	return verb{
		name: "init", aliases: []string{"ecosystem"}, brief: "create an app file for this folder",
		more: []string{
			"Writes meshnode.yaml with -yaml, otherwise ecosystem.config.js (.cjs in an ES module). The file",
			"describes what deploy would run here. An existing app file is never replaced or overridden.",
		},
		examples: []string{"meshnode init -yaml", "meshnode init"},
		declare: func(set *flag.FlagSet) action {
			var asYAML bool
			set.BoolVar(&asYAML, "yaml", false, "write meshnode.yaml instead of ecosystem.config.js")
			return func(_ context.Context, c *console, in input) error {
				if !slices.Equal(in.args, []string{"simple"}) { // PM2's word for a shorter file
					if err := in.noArgs(); err != nil {
						return err
					}
				}
				// deploy looks for the file there
				if dir, err := kinds.FindApp(c.dir); err == nil && dir != c.dir && c.newCaller(nil).FindAppFile() == "" {
					inApp := *c
					inApp.dir, c = dir, &inApp
				}
				if _, err := project.ReadManifest(c.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
				name, text, unknown := makeAppFile(c.dir, asYAML)
				path := c.path(name)
				next := "meshnode deploy"
				switch other := c.newCaller(nil).FindAppFile(); {
				case other == "" || other == name:
				case rankAppFile(other) < rankAppFile(name):
					next += " " + name
				default:
					return fmt.Errorf("the app file %s already exists, and a new %s would override it", c.path(other), name)
				}
				f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
				if errors.Is(err, fs.ErrExist) {
					return fmt.Errorf("%s already exists, and was not changed", path)
				}
				if err != nil {
					return fmt.Errorf("write the app file: %w", err)
				}
				_, err = f.WriteString(text)
				if err := errors.Join(err, f.Close()); err != nil {
					return fmt.Errorf("write the app file: %w", err)
				}
				recipe, _ := kinds.Detect(c.dir) // the error is in unknown
				for _, note := range recipe.Notes {
					c.say("%s", note)
				}
				if errors.Is(unknown, kinds.ErrNoKind) {
					c.say("warning: nothing to run was found here; fill in the script key")
				} else if unknown != nil {
					c.say("warning: the file has no script, because %v", unknown)
				}
				return c.print("created %s; check it, then run: %s", path, next)
			}
		},
	}
}

// rankAppFile is a file's place among those that deploy looks for.
func rankAppFile(name string) int { return slices.Index(appfile.Names(), strings.ToLower(name)) }

var notInName = regexp.MustCompile(`[^\pL\pN._-]+`)

// makeAppFile writes down what deploy would run in a folder. unknown says why it has no script. With one name for all, a second project
// would replace the first.
func makeAppFile(dir string, asYAML bool) (file, text string, unknown error) {
	m, _ := project.ReadManifest(dir) // Detect reports it
	name := strings.Trim(notInName.ReplaceAllString(path.Base(cmp.Or(m.Name, dir)), "-"), "-.")
	if spec.ValidateName(name) != nil {
		name += "-app"
	}
	name = strings.TrimPrefix(name, "-")
	r, unknown := kinds.DetectForAppFile(dir)
	form := newJSTemplate()
	if file = "ecosystem.config.js"; asYAML {
		file, form = "meshnode.yaml", newYAMLTemplate()
	} else if m.Type == "module" {
		file = "ecosystem.config.cjs"
	}
	const production = "env: { NODE_ENV: 'production' }"
	steps, workers := form.migrationExample, ""
	for _, p := range r.Others {
		keys := slices.Concat([]string{"name: " + form.quote(name+"-"+p.Name)}, form.commandKeys(p.Script, p.Args),
			[]string{"total: 1", production})
		if p.IsStep() {
			steps = fmt.Sprintf(form.extraAppFormat, strings.Join(append(keys, "autorestart: false"), ", "))
		} else if !p.StartsByItself() {
			line := fmt.Sprintf(form.extraAppFormat, strings.Join(keys, ", "))
			entry := strings.TrimSpace(line)
			workers += strings.Replace(line, entry,
				form.commentPrefix+" "+entry+" "+form.commentPrefix+" only if it should keep running", 1)
		} else {
			workers += fmt.Sprintf(form.extraAppFormat, strings.Join(keys, ", "))
		}
	}
	keys := form.listKeys(r, project.ReadClues(dir, spec.App{Dir: dir}))
	return file, fmt.Sprintf(form.fileFormat, steps, name, form.formatKeys(keys), form.formatVariables(r), workers), unknown
}
