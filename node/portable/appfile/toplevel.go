package appfile

import (
	"errors"
	"fmt"
	"slices"

	"meshnode/store/spec"
)

// Header holds the file-level information of an app file.
type Header struct {
	Project string   // value of the project key; may be empty
	Names   []string // all apps in the file, including unselected ones
	// FromShell has, as NAME=value, the secrets whose values the shell has given.
	FromShell []string
}

func (f *file) fillHeader(list []value) {
	if f.Header == nil {
		return
	}
	all := make([]indexedApp, len(list))
	for i, v := range list {
		all[i] = indexedApp{v, i}
	}
	*f.Header = Header{Project: f.project, Names: spec.NamesOf(f.stubApps(all))}
}

// readProject reads the project name. PM2 ignores this key, so an invalid name is an error only in meshnode's own format (f.own).
func (f *file) readProject(e entry) {
	err := spec.ValidateProject(e.value.word)
	switch {
	case err == nil && e.value.kind != boolean:
		f.project = e.value.word
	case f.own():
		f.problems = append(f.problems, fmt.Errorf("%s: project: give a name like shop, without a slash", f.place(e.line)))
	default:
		f.ignore(e.key)
	}
}

func (f *file) readTopLevel(root value) {
	for _, e := range root.keys {
		switch key := toSnakeCase(e.key); {
		case key == "apps" || key == "$schema":
		case key == "project":
			f.readProject(e)
		case key == "deploy":
			f.deployed = e.value // PM2's deploy section; only its env is used
			f.ignore(e.key)
		case key == "static": // PM2's static sites; read by the statics function
		case slices.Contains([]string{"module", "pm2"}, key):
			f.ignore(e.key)
		default:
			f.checkUnknownKey(e, key)
		}
	}
}

// checkUnknownKey rejects likely typos, and any unknown or misplaced key in meshnode's own format. Other keys are ignored, as in PM2.
func (f *file) checkUnknownKey(e entry, key string) {
	top := []Option{{Keys: "apps"}, {Keys: "deploy"}, {Keys: "project"}}
	appOption, _ := findOption(optionTable(new(appConfig)), key)
	var err error
	switch near := correctTypo(key, top); {
	case near != "":
		err = fmt.Errorf("there is no such key; did you mean %s?", near)
	case f.own() && appOption >= 0:
		err = errors.New("this key belongs inside an app")
	case f.own():
		err = unknownKeyError(e.key, top)
	default:
		f.ignore(e.key)
		return
	}
	f.problems = append(f.problems, fmt.Errorf("%s: %s: %w", f.place(e.line), clip(e.key), err))
}
