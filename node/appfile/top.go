package appfile

import (
	"errors"
	"fmt"
	"slices"

	"meshnode/store/spec"
)

// Header is what a file says of itself.
type Header struct {
	Project string   // of the key project; may be empty
	Names   []string // of all its apps, also those that are not wanted
}

func (f *file) fillHeader(list []value) {
	if f.Header == nil {
		return
	}
	all := make([]numbered, len(list))
	for i, v := range list {
		all[i] = numbered{v, i}
	}
	*f.Header = Header{Project: f.project, Names: spec.NamesOf(f.onlyNames(all))}
}

// readProject takes the project's name. PM2 passes over any value of that key, so in its files only a valid name counts.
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

// checkTop looks at what stands beside the apps. PM2 passes over what it does not know.
func (f *file) checkTop(root value) {
	for _, e := range root.keys {
		switch word := snake(e.key); {
		case word == "apps" || word == "$schema":
		case word == "project":
			f.readProject(e)
		case word == "deploy":
			f.deployed = e.value
			f.ignore(e.key)
		case word == "static": // see statics
		case slices.Contains([]string{"module", "pm2"}, word):
			f.ignore(e.key)
		default:
			f.checkStray(e, word)
		}
	}
}

// checkStray finds the typing error in an unknown key, and in a file of our own the key that is in the wrong place.
func (f *file) checkStray(e entry, word string) {
	top := []Option{{Keys: "apps"}, {Keys: "deploy"}, {Keys: "project"}}
	at, _ := find(table(new(choices)), word)
	var err error
	switch near := mistyped(word, top); {
	case near != "":
		err = fmt.Errorf("there is no such key; did you mean %s?", near)
	case f.own() && at >= 0:
		err = errors.New("this key belongs into an app")
	case f.own():
		err = unknown(e.key, top)
	default:
		f.ignore(e.key)
		return
	}
	f.problems = append(f.problems, fmt.Errorf("%s: %s: %w", f.place(e.line), clip(e.key), err))
}
