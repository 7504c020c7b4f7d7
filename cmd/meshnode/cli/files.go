package cli

import (
	"context"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// fileFlags are the flags that say what is taken of an app file.
type fileFlags struct {
	profile, only string
	names         bool                // only the names of the apps are wanted
	dir           string              // where relative paths start; empty = the working directory
	deploys       bool                // the files travel to the servers, and what runs them need not be here
	keys          map[string][]string // the keys of each app in the file
	cluster       appfile.Cluster
	header        appfile.Header
	// aliases are the names in the file of the apps that it has in the cluster, by their names there; nil = the same names.
	aliases map[string]string
}

// declareFile adds them to fs. env is how the flag for the variables is called; "" where the verb has one of its own.
func declareFile(fs *flag.FlagSet, env string) *fileFlags {
	f := &fileFlags{}
	if env != "" {
		fs.StringVar(&f.profile, env, "", "`name` with an app file: add the variables of env_<name>, which override env")
	}
	fs.StringVar(&f.only, "only", "", "`apps` with an app file: only these of its apps, like api,mailer")
	return f
}

// given names a flag that needs an app file and stands on the command line, or "".
func (f *fileFlags) given() string {
	switch {
	case f.only != "":
		return "-only"
	case f.profile != "":
		return "-env"
	}
	return ""
}

// isFile reports whether a word of the command line means an app file.
func isFile(word string) bool { return appfile.Is(word) }

// load reads an app file, and shows what it warns of.
func (f *fileFlags) load(ctx context.Context, c *console, word string) ([]spec.App, error) {
	o := appfile.Source{Path: word, Stdin: c.in, Dir: c.path(f.dir), Env: f.profile, Environ: c.environ, Output: c.errs, NamesOnly: f.names, Cluster: f.cluster}
	f.keys, o.Header = make(map[string][]string), &f.header
	o.Keys = func(app string, keys []string) { f.keys[app] = keys }
	if word != "-" {
		o.Path = c.path(word)
	}
	o.Only = strings.FieldsFunc(f.only, func(r rune) bool { return r == ',' || r == ' ' })
	apps, warnings, err := appfile.Load(ctx, o)
	if err != nil {
		return nil, err
	}
	c.warn(warnings)
	return apps, nil
}

// guessed are the apps that have no name in the file.
func (f *fileFlags) guessed() map[string]bool {
	out := make(map[string]bool)
	for app, keys := range f.keys {
		out[app] = !slices.Contains(keys, "name")
	}
	return out
}

func (c *console) warn(warnings []appfile.Warning) {
	for _, w := range warnings {
		c.say("warning: %s", w)
	}
}

// loadFor reads an app file for the cluster of a node. Apps that run there go on with the -env that they were started with, and so does the
// file: a deploy must not bring the variables of development by leaving a word out.
func (f *fileFlags) loadFor(ctx context.Context, c *console, client *api.Client, word string) ([]spec.App, error) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	if f.aliases != nil {
		status.Apps = slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return f.aliases[a.App] == "" })
		for i, a := range status.Apps {
			status.Apps[i].App = f.aliases[a.App]
		}
	}
	if stage := f.cluster.Stage; stage != "" { // the file's names stand for the apps of the stage
		status.Apps = slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return !strings.HasSuffix(a.App, "-"+stage) })
		for i, a := range status.Apps {
			status.Apps[i].App = strings.TrimSuffix(a.App, "-"+stage)
		}
	}
	f.cluster.Elsewhere = f.deploys || isRemoteClient(ctx, client)
	f.cluster.Cores = minServerCores(client, status)
	f.cluster.Clients = make(map[string][]string, len(status.Apps))
	for _, a := range status.Apps {
		if a.Ready > 0 || a.Stopped { // what never came up that way does not go on so
			f.cluster.Clients[a.App] = a.Listen
		}
	}
	if f.profile != "" {
		return f.load(ctx, c, word)
	}
	f.cluster.Running = make(map[string]string, len(status.Apps))
	for _, a := range status.Apps {
		f.cluster.Running[a.App] = a.Environment
	}
	apps, err := f.load(ctx, c, word)
	if err != nil {
		return nil, err
	}
	with := make(map[string][]string)
	for _, a := range apps {
		if _, runs := f.cluster.Running[a.Name]; runs || f.cluster.Stage == "" {
			with[a.Process.Environment] = append(with[a.Process.Environment], appfile.StagedName(a.Name, f.cluster.Stage))
		}
	}
	delete(with, "")
	for _, env := range slices.Sorted(maps.Keys(with)) {
		c.say("%s: -env %s, as before; to use only the env key: -env %s", strings.Join(with[env], ", "), env, appfile.NoEnv)
	}
	return apps, nil
}

// oneFile returns the app file that the arguments name, or the one in this folder that has one of the usual names.
func (c *console) oneFile(in input) (string, error) {
	args := append(in.args, in.after...)
	switch {
	case len(args) > 1:
		return "", usagef("%q is one argument too many; give one file", args[1])
	case len(args) == 1 && !isFile(args[0]):
		return "", usagef("%s is not an app file; the name must end in .config.js, .config.cjs, .config.mjs, .json, .yaml or .yml", args[0])
	case len(args) == 1:
		return args[0], nil
	}
	if name := c.usualFile(); name != "" {
		return name, nil
	}
	return "", usagef("which file? there is no %s here; to make one: meshnode init -yaml", appfile.Names()[0])
}

// usualFile returns the app file in this folder that has one of the usual names, or "". Others are not read, and it says so.
func (c *console) usualFile() string {
	var found []string
	entries, _ := os.ReadDir(c.dir) // in a folder that cannot be listed, the usual spelling is still found
	for _, usual := range appfile.Names() {
		spellings := []string{usual}
		for _, e := range entries {
			if e.Name() != usual && strings.EqualFold(e.Name(), usual) {
				spellings = append(spellings, e.Name())
			}
		}
		for _, name := range spellings {
			if stat.IsRegular(filepath.Join(c.dir, name)) {
				found = append(found, name)
			}
		}
	}
	if len(found) == 0 {
		return ""
	}
	if len(found) > 1 {
		c.say("warning: using %s and ignoring %s; to use another file, name it", found[0], strings.Join(found[1:], ", "))
	}
	return found[0]
}
