package project

import (
	"bufio"
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// Origin names a project: its repository, which is the same on every machine, else its folder.
func Origin(root string) string {
	if real, err := filepath.EvalSymlinks(root); err == nil {
		root = real
	}
	for dir := root; ; dir = filepath.Dir(dir) {
		if url := remoteOf(filepath.Join(dir, ".git")); url != "" {
			inside, err := filepath.Rel(dir, root)
			if err == nil && inside != "." {
				url += "/" + filepath.ToSlash(inside)
			}
			return url
		}
		if dir == filepath.Dir(dir) {
			return root
		}
	}
}

var (
	ofRemote   = regexp.MustCompile(`^\[remote "origin"\]`)
	remoteURL  = regexp.MustCompile(`^url\s*=\s*(\S+)`)
	beforeHost = regexp.MustCompile(`^([a-z+]+://)?([^@/]*@)?`) // the protocol, and the user, maybe with a password
)

// remoteOf is where the repository in a folder was cloned from; "" where it is none, or not cloned.
func remoteOf(git string) string {
	if text, err := os.ReadFile(git); err == nil { // a work tree or submodule of another one
		dir, ok := strings.CutPrefix(strings.TrimSpace(string(text)), "gitdir: ")
		if !ok {
			return ""
		}
		if git = filepath.Join(filepath.Dir(git), dir); filepath.IsAbs(dir) {
			git = dir
		}
		if text, err := os.ReadFile(filepath.Join(git, "commondir")); err == nil {
			git = filepath.Join(git, strings.TrimSpace(string(text)))
		}
	}
	config, err := os.Open(filepath.Join(git, "config"))
	if err != nil {
		return ""
	}
	defer config.Close()
	within := false
	for lines := bufio.NewScanner(config); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if strings.HasPrefix(line, "[") {
			within = ofRemote.MatchString(line)
		} else if url := remoteURL.FindStringSubmatch(line); within && url != nil {
			return strings.TrimSuffix(strings.Replace(beforeHost.ReplaceAllString(url[1], ""), ":", "/", 1), ".git")
		}
	}
	return ""
}

// DeployedFrom returns the named apps that were deployed from an origin, and run the script if one is given.
func DeployedFrom(ctx context.Context, client *api.Client, names []string, origin, script string) (found []string, err error) {
	apps, err := client.Apps(ctx, names)
	if err != nil {
		return nil, err
	}
	isScript := func(word string) bool { return strings.HasSuffix(word, "/"+filepath.Clean(script)) }
	origins := make(map[string]string) // by bundle, because each question goes to all servers
	for _, name := range names {
		app := apps[name]
		if app.Bundle.IsZero() || app.IsStaged() || script != "" && !slices.ContainsFunc(app.Command, isScript) {
			continue
		}
		if origins[app.Bundle.Name] == "" {
			d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
			if err != nil && api.CodeOf(err) != api.CodeNotFound { // it may have been deleted since
				return nil, err
			}
			origins[app.Bundle.Name] = d.From
		}
		if origins[app.Bundle.Name] == origin {
			found = append(found, name)
		}
	}
	return found, nil
}

// RefuseOthers keeps apps without an explicit name from replacing apps that run from another folder.
func RefuseOthers(ctx context.Context, client *api.Client, guessed map[string]bool, have map[string]spec.App, root string) error {
	for _, name := range slices.Sorted(maps.Keys(have)) {
		old := have[name]
		if !guessed[name] {
			continue
		}
		from, here := old.Dir, Related(old.Dir, root)
		if !old.Bundle.IsZero() {
			d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
			if err != nil {
				return err
			}
			from, here = d.From, d.IsFrom(Origin(root))
		}
		if !here {
			return NameTaken(name, from, Origin(root))
		}
	}
	return nil
}

// RefuseElsewhere is refuseOthers for apps that run where their files lie.
func RefuseElsewhere(apps []spec.App, have map[string]spec.App, guessed map[string]bool) error {
	for _, app := range apps {
		old, known := have[app.Name]
		if known && guessed[app.Name] && !Related(old.Dir, app.Dir) {
			return NameTaken(app.Name, old.Dir, app.Dir)
		}
	}
	return nil
}

// NameTaken is the error for an app that would replace one of another project.
func NameTaken(name, from, here string) error {
	return api.Errorf(api.CodeConflict, "to have both, give this one a name of its own, with -name or in its app file; to replace the other one, give it the name "+api.Word(name),
		"there is an app %s already, from %s, and this one comes from %s", name, from, here)
}
