package appfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/portable/config"
	"meshnode/node/portable/text/plaintext"
	"meshnode/store/spec"
)

// Source says which file is read, and how.
type Source struct {
	Path    string    // Path is the file, absolute; "-" for Stdin.
	Stdin   io.Reader // Stdin holds JSON or YAML where Path is "-".
	Dir     string    // Dir is the working directory, absolute: what relative paths start from.
	Env     string    // Env is the X of the variables env_X that are laid over env; empty for what Cluster.Running says, NoEnv for none.
	Only    []string  // Only are the names of the apps that are wanted; empty for all.
	Node    string    // Node is the program that evaluates JavaScript files; empty for node in PATH.
	Environ []string  // Environ is the operator's environment: PATH, HOME, and what a JavaScript file sees.
	Output  io.Writer // Output takes what a JavaScript file prints; nil drops it.
	// NamesOnly leaves the apps unchecked, and empty but for their names: whoever stops or deletes them may have removed their scripts.
	NamesOnly bool
	Cluster   Cluster // Cluster is what is known of the cluster that the file is read for.
	// Keys is told which keys each app has in the file, in the form name_of_key; it may be nil.
	Keys func(app string, keys []string)
	// Header receives what the file says beside its apps; it may be nil.
	Header *Header
	Start  StartCommand
	Cores  int // Cores is what a negative number of instances is taken from; 0 for the cores usable here.
}

// StartCommand is what the project's own PM2 command says about the file. Env and Only of the Source take precedence.
type StartCommand struct {
	Env  string   // Env is for new apps. Of the running ones, only those without any get it, and only if it is production.
	Only []string // Only are wanted besides the apps that run already.
}

// Cluster is what of a cluster has a say in how a file is read for it.
type Cluster struct {
	Running map[string]string   // Running are its apps, each with the Env that it was started with.
	Clients map[string][]string // Clients are the addresses at which clients reach its apps.
	// Elsewhere says that this machine is none of its servers: a file that is named by a path of theirs need not be here.
	Elsewhere bool
	// Unbuilt says that a server builds the files, so a script need not be here yet.
	Unbuilt bool
	// Cores are those of its smallest server; 0 = those of this machine count.
	Cores int
	// Stage is the stage that the apps are read for. Its name is their environment if the file has one of that name.
	Stage string
}

// Warning is something in a file that has no effect here, or another one than the operator may think.
type Warning string

// Is reports whether a word on the command line means an app file: by its ending, or "-".
func Is(word string) bool {
	base := strings.ToLower(filepath.Base(word))
	switch filepath.Ext(base) {
	case ".json", ".json5", ".jsonc", ".yaml", ".yml":
		return true
	case ".js", ".cjs", ".mjs":
		stem := strings.TrimSuffix(base, filepath.Ext(base))
		return strings.HasSuffix(stem, ".config") || stem == "ecosystem"
	}
	return word == "-"
}

// Names returns the files that are looked for where none is named, the first of them first.
func Names() []string {
	return []string{"ecosystem.config.js", "ecosystem.config.cjs", "ecosystem.config.mjs", "ecosystem.config.json", "ecosystem.config.yaml",
		"ecosystem.config.yml", "ecosystem.json", "ecosystem.yaml", "ecosystem.yml", "meshnode.yaml", "meshnode.yml", "meshnode.json"}
}

// file is one file as it is read.
type file struct {
	Source
	evaluatedIn string // the working directory that a JavaScript file is evaluated in
	evaluated   bool   // Node.js has said what it exports, or why it does not
	warnings    []Warning
	ignored     []string // keys without a meaning
	profiles    []string // names X of env_X that some app has, or deploy
	common      string   // the Env of all apps of the file that run, if they have one in common
	deployed    value    // deploy, of which the variables of the profile count
	project     string
	problems    []error
}

// Load reads an app file. The apps come as the file says, without defaults. The error joins everything that is wrong, a line each, which
// names the file, the line where the format has lines, the app and the key. Load runs Node.js for JavaScript files and blocks until it ends.
func Load(ctx context.Context, o Source) ([]spec.App, []Warning, error) {
	if o.Cores == 0 {
		o.Cores = cmp.Or(o.Cluster.Cores, cgroup.UsableCores("/"))
	}
	folders := []string{""}
	if f := (&file{Source: o}); f.isScript() {
		folders = f.evaluationFolders()
	}
	var first error
	for _, folder := range folders {
		f := &file{Source: o, evaluatedIn: folder}
		apps, err := f.load(ctx)
		if err == nil {
			return apps, f.warnings, nil
		}
		if first == nil {
			first = err
		}
		if !f.evaluated {
			break // another folder would not help
		}
		o.Output = nil // what the file prints has been seen
	}
	return nil, nil, first
}

// list reads the file up to its apps.
func (f *file) list(ctx context.Context) ([]value, error) {
	root, err := f.read(ctx)
	var at *syntaxError
	switch {
	case errors.As(err, &at):
		return nil, fmt.Errorf("%s: %w", f.place(at.line), err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", f.place(0), err)
	}
	return f.apps(root)
}

func (f *file) load(ctx context.Context) ([]spec.App, error) {
	list, err := f.list(ctx)
	if err != nil {
		return nil, err
	}
	if f.findCommonProfile(list); f.common != "" && f.isScript() { // it may look at the command line, and export something else
		f.Output, f.problems = nil, nil
		if list, err = f.list(ctx); err != nil {
			return nil, err
		}
	}
	f.collectProfiles(list)
	f.fillHeader(list)
	wanted, err := f.selectApps(list)
	f.problems = append(f.problems, err)
	if f.NamesOnly {
		return f.stubApps(wanted), err
	}
	var apps []spec.App
	names := map[string]bool{}
	for _, at := range wanted {
		app, ok := f.app(at.value, at.index)
		if ok && names[app.Name] {
			f.problems = append(f.problems, fmt.Errorf("%s: app %s: there are two apps of that name", f.place(at.value.line), app.Name))
		}
		names[app.Name] = true
		if ok && f.Keys != nil {
			f.Keys(app.Name, at.value.nonEmptyKeys())
		}
		if ok {
			apps = append(apps, app)
		}
	}
	f.problems = append(f.problems, f.checkProfile())
	if err := errors.Join(f.problems...); err != nil {
		return nil, err
	}
	if len(f.ignored) > 0 {
		f.warnings = append(f.warnings, Warning(fmt.Sprintf("%s: ignored keys: %s", f.place(0), strings.Join(f.ignored, ", "))))
	}
	return apps, nil
}

// place names the file and a line of it.
func (f *file) place(line int) string {
	name := f.Path
	if name == "-" {
		name = "standard input"
	}
	if line == 0 {
		return name
	}
	return fmt.Sprintf("%s:%d", name, line)
}

// folder is what relative paths start from.
func (f *file) folder() string {
	if f.Path == "-" {
		return f.Dir
	}
	return filepath.Dir(f.Path)
}

func (f *file) isScript() bool {
	return slices.Contains([]string{".js", ".cjs", ".mjs"}, filepath.Ext(f.name()))
}

// name is the name of the file in lower case, which decides how it is read.
func (f *file) name() string { return strings.ToLower(filepath.Base(f.Path)) }

// own reports whether the file has our name and not PM2's: its apps are stopped as ours are.
func (f *file) own() bool {
	return strings.HasPrefix(f.name(), "meshnode.")
}

func (f *file) read(ctx context.Context) (value, error) {
	source, err := f.source()
	if err != nil {
		return value{}, err
	}
	if f.Path != "-" && !f.isScript() && !Is(f.Path) {
		return value{}, errors.New("not an app file; the name must end in .config.js, .config.cjs, .config.mjs, .json, .yaml or .yml")
	}
	if strings.TrimSpace(string(source)) == "" {
		return value{}, errEmpty
	}
	root, err := f.parse(ctx, source)
	if err != nil || root.kind == text { // YAML reads any prose as one text
		err = explainFormatMistake(source, f.isScript(), err)
	}
	return root, err
}

func (f *file) parse(ctx context.Context, source []byte) (value, error) {
	switch ext := filepath.Ext(f.name()); {
	case f.isScript():
		return f.parseScript(ctx)
	case ext == ".json" || ext == ".json5" || ext == ".jsonc":
		return parseJSON(source)
	case f.Path == "-":
		if first := strings.TrimSpace(string(source)); strings.HasPrefix(first, "{") || strings.HasPrefix(first, "[") || strings.HasPrefix(first, "/") {
			return parseJSON(source)
		}
	}
	return parseYAML(source)
}

// source reads the whole file, within bounds.
func (f *file) source() ([]byte, error) {
	in := f.Stdin
	if f.Path != "-" {
		opened, err := os.Open(f.Path)
		if errors.Is(err, os.ErrNotExist) {
			return nil, errors.New("there is no such file")
		}
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		in = opened
	}
	source, err := io.ReadAll(io.LimitReader(in, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(source) > maxBytes {
		return nil, errors.New("it is larger than 1 MiB, the limit for an app file")
	}
	return plaintext.ToUTF8(source), nil
}

// apps finds the apps in a file: under the key apps, in a bare list, or the file as a whole is one.
func (f *file) apps(root value) ([]value, error) {
	where := root
	if npm := f.name() == "package.json"; root.kind == object {
		apps, ok := root.get("apps")
		if inner, pm2 := root.get("pm2"); !ok && pm2 {
			if apps, ok = inner.get("apps"); !ok {
				apps, ok = inner, true
			}
		}
		switch {
		case ok:
			where = apps
		case npm:
			return nil, fmt.Errorf("%s: it has no apps key", f.place(0))
		case !f.describesApp(root):
			return nil, f.noApps(root)
		}
		if ok && !npm {
			f.readTopLevel(root)
		}
	}
	if where.kind == object {
		where = value{kind: list, line: where.line, list: []value{where}}
	}
	if static, ok := root.get("static"); ok && where.kind == list {
		where.list = slices.Concat(where.list, statics(static))
	}
	switch {
	case where.kind != list:
		return nil, fmt.Errorf("%s: apps must be a list of apps, not %s", f.place(where.line), where.kind)
	case len(where.list) == 0:
		return nil, fmt.Errorf("%s: there are no apps in it", f.place(where.line))
	case len(where.list) > spec.MaxApps:
		return nil, fmt.Errorf("%s: it has %d apps, at most %d are allowed", f.place(where.line), len(where.list), spec.MaxApps)
	}
	return where.list, nil
}

// statics are the folders under PM2's key static, as apps with its file server.
func statics(v value) (out []value) {
	for _, one := range v.list {
		env, app := value{kind: object, line: one.line}, value{kind: object, line: one.line}
		set := func(to *value, key string, v value) { to.keys = append(to.keys, entry{key, one.line, v}) }
		set(&app, "script", value{kind: text, word: "serve", line: one.line})
		for _, e := range one.keys {
			switch e.key {
			case "name":
				set(&app, "name", e.value)
			case "basic_auth":
				user, _ := e.value.get("username")
				password, _ := e.value.get("password")
				set(&env, "PM2_SERVE_BASIC_AUTH", value{kind: text, word: "true"})
				set(&env, "PM2_SERVE_BASIC_AUTH_USERNAME", user)
				set(&env, "PM2_SERVE_BASIC_AUTH_PASSWORD", password)
			default:
				set(&env, "PM2_SERVE_"+strings.ToUpper(e.key), e.value)
			}
		}
		set(&app, "env", env)
		out = append(out, app)
	}
	return out
}

// describesApp reports whether an object is an app by itself.
func (f *file) describesApp(v value) bool {
	return slices.ContainsFunc(v.keys, func(e entry) bool {
		return slices.Contains(scriptKeys(), toSnakeCase(e.key))
	})
}

func (f *file) noApps(root value) error {
	for _, e := range root.keys {
		if near := config.Nearest(e.key, []string{"apps"}); near != "" {
			return fmt.Errorf("%s: %s: there is no such key; did you mean apps?", f.place(e.line), clip(e.key))
		}
	}
	if len(root.keys) == 0 && strings.HasSuffix(f.place(0), ".js") {
		return fmt.Errorf(`%s: there are no apps in it; with "type": "module" in package.json, rename the file to .cjs`,
			f.place(0))
	}
	return fmt.Errorf("%s: there are no apps in it; it must hold a list under the key apps, or be one app with a script", f.place(0))
}

func (f *file) ignore(key string) {
	if !slices.Contains(f.ignored, key) {
		f.ignored = append(f.ignored, key)
	}
}

func (f *file) warnOnce(text string) {
	w := Warning(fmt.Sprintf("%s: %s", f.place(0), text))
	if !slices.Contains(f.warnings, w) {
		f.warnings = append(f.warnings, w)
	}
}
