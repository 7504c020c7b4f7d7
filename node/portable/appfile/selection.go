package appfile

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

type indexedApp struct {
	value value
	index int
}

// selectApps returns the apps named in f.Only, or all if it is empty. The rest are not validated: their files may be on other servers.
func (f *file) selectApps(list []value) ([]indexedApp, error) {
	all := make([]indexedApp, len(list))
	names := make([]string, len(list))
	for i, v := range list {
		all[i], names[i] = indexedApp{v, i}, peekName(v)
	}
	only := f.Only
	var wanted []int
	if len(only) == 0 {
		only = f.Start.Only
		for i, name := range names {
			_, runs := f.Cluster.Running[name]
			if _, hasRun := f.Cluster.Clients[name]; runs || hasRun {
				wanted = append(wanted, i)
			}
		}
	}
	if len(only) == 0 {
		return all, nil
	}
	var problems []error
	for _, word := range only {
		found := f.findByName(list, names, word)
		if len(found) == 0 { // PM2 also accepts space-separated names
			for part := range strings.FieldsSeq(word) {
				matches := f.findByName(list, names, part)
				if len(matches) == 0 {
					problems = append(problems, f.unknownAppError(part, names))
				}
				found = append(found, matches...)
			}
		}
		wanted = append(wanted, found...)
	}
	all = slices.DeleteFunc(all, func(n indexedApp) bool { return !slices.Contains(wanted, n.index) })
	return all, errors.Join(problems...)
}

func (f *file) stubApps(list []indexedApp) (out []spec.App) {
	for _, app := range list {
		name := peekName(app.value)
		if appendsProfile(app.value) && f.Env != "" {
			name += "-" + f.Env
		}
		build, _ := app.value.get("build")
		out = append(out, spec.App{Name: name, Care: spec.Care{Bundle: spec.Bundle{Build: build.word}}})
	}
	return out
}

// findByName returns the indexes of the apps called want, with or without the suffix that append_env_to_name adds.
func (f *file) findByName(list []value, names []string, want string) (out []int) {
	for i, name := range names {
		if name == want || (appendsProfile(list[i]) && name+"-"+cmp.Or(f.Env, f.Start.Env) == want) {
			out = append(out, i)
		}
	}
	return out
}

func (f *file) unknownAppError(want string, names []string) error {
	near := config.Nearest(want, names)
	if near == "" {
		near = strings.Join(names, ", ")
	}
	return fmt.Errorf("%s: there is no app %q; the file has %s", f.place(0), clip(want), near)
}

// peekName returns an app's name without validating its other keys. The name defaults to that of the script.
func peekName(v value) string {
	if name, ok := v.get("name"); ok && strings.TrimSpace(name.word) != "" {
		return strings.TrimSpace(name.word)
	}
	for _, e := range v.keys {
		if slices.Contains(scriptKeys(), toSnakeCase(e.key)) && e.value.word != "" {
			first, _, _ := strings.Cut(e.value.word, " ")
			base := filepath.Base(first)
			if first != e.value.word {
				return base
			}
			return strings.TrimSuffix(base, filepath.Ext(base))
		}
	}
	return ""
}
