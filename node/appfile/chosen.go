package appfile

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/config"
	"meshnode/store/spec"
)

// numbered is an app of a file with its place among all of them.
type numbered struct {
	value value
	index int
}

// chosen are the apps that are wanted. The others are not looked at: what they need may be on other servers alone.
func (f *file) chosen(list []value) ([]numbered, error) {
	all := make([]numbered, len(list))
	names := make([]string, len(list))
	for i, v := range list {
		all[i], names[i] = numbered{v, i}, nameOf(v)
	}
	if len(f.Only) == 0 {
		return all, nil
	}
	var wanted []int
	var problems []error
	for _, word := range f.Only {
		found := f.named(list, names, word)
		if len(found) == 0 { // PM2 has blanks between names too
			for part := range strings.FieldsSeq(word) {
				some := f.named(list, names, part)
				if len(some) == 0 {
					problems = append(problems, f.noneNamed(part, names))
				}
				found = append(found, some...)
			}
		}
		wanted = append(wanted, found...)
	}
	all = slices.DeleteFunc(all, func(n numbered) bool { return !slices.Contains(wanted, n.index) })
	return all, errors.Join(problems...)
}

// onlyNames are apps that have nothing but a name, and what makes their files.
func (f *file) onlyNames(list []numbered) (out []spec.App) {
	for _, at := range list {
		name := nameOf(at.value)
		if appended(at.value) && f.Env != "" {
			name += "-" + f.Env
		}
		build, _ := at.value.get("build")
		out = append(out, spec.App{Name: name, Care: spec.Care{Bundle: spec.Bundle{Build: build.word}}})
	}
	return out
}

// named are the places of the apps of a name, with or without the profile behind it.
func (f *file) named(list []value, names []string, word string) (out []int) {
	for i, name := range names {
		if name == word || appended(list[i]) && name+"-"+f.Env == word {
			out = append(out, i)
		}
	}
	return out
}

func (f *file) noneNamed(want string, names []string) error {
	near := config.Nearest(want, names)
	if near == "" {
		near = strings.Join(names, ", ")
	}
	return fmt.Errorf("%s: there is no app %q; there is %s", f.place(0), clip(want), near)
}

// nameOf is the name of an app whose other keys nobody has read: its own, or that of its script.
func nameOf(v value) string {
	if name, ok := v.get("name"); ok && strings.TrimSpace(name.word) != "" {
		return strings.TrimSpace(name.word)
	}
	for _, e := range v.keys {
		if slices.Contains(scriptKeys(), snake(e.key)) && e.value.word != "" {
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
