package spec

import (
	"encoding/json"
	"iter"
	"maps"
	"slices"
)

// Apps is an immutable table of apps by name. The zero value is empty. In JSON it is an object.
//
// Every commit creates a new table and an App is large, so a table shares unchanged apps with its predecessor. It also shares the names and
// the index, unless an app was added or removed.
type Apps struct {
	names []string // sorted
	apps  []*App   // in the order of names
	index map[string]int
}

// NewApps returns a table with the contents of a map.
func NewApps(byName map[string]App) Apps {
	names := slices.Sorted(maps.Keys(byName))
	apps := make([]*App, len(names))
	for i, name := range names {
		app := byName[name]
		apps[i] = &app
	}
	return newIndexedApps(names, apps)
}

func newIndexedApps(names []string, apps []*App) Apps {
	if len(names) == 0 {
		return Apps{}
	}
	index := make(map[string]int, len(names))
	for i, name := range names {
		index[name] = i
	}
	return Apps{names, apps, index}
}

// Len returns the number of apps.
func (t Apps) Len() int { return len(t.names) }

// Has reports whether an app exists.
func (t Apps) Has(name string) bool {
	_, exists := t.index[name]
	return exists
}

// Lookup returns an app, and reports whether it exists.
func (t Apps) Lookup(name string) (App, bool) {
	if i, exists := t.index[name]; exists {
		return *t.apps[i], true
	}
	return App{}, false
}

// Get returns an app, or the zero App if it does not exist.
func (t Apps) Get(name string) App {
	app, _ := t.Lookup(name)
	return app
}

// Names yields the names in sorted order.
func (t Apps) Names() iter.Seq[string] { return slices.Values(t.names) }

// All yields the apps, sorted by name.
func (t Apps) All() iter.Seq2[string, App] {
	return func(yield func(string, App) bool) {
		for i, name := range t.names {
			if !yield(name, *t.apps[i]) {
				return
			}
		}
	}
}

// Pointers yields read-only pointers to the apps, sorted by name. A pointer stays the same in later tables until With replaces the app.
func (t Apps) Pointers() iter.Seq[*App] { return slices.Values(t.apps) }

// With returns a copy of the table with the named app added or replaced.
func (t Apps) With(name string, app App) Apps {
	i, exists := slices.BinarySearch(t.names, name)
	if !exists {
		return newIndexedApps(slices.Insert(slices.Clone(t.names), i, name), slices.Insert(slices.Clone(t.apps), i, &app))
	}
	t.apps = slices.Clone(t.apps)
	t.apps[i] = &app
	return t
}

// Without returns a copy of the table without the named app.
func (t Apps) Without(name string) Apps {
	i, exists := t.index[name]
	if !exists {
		return t
	}
	return newIndexedApps(slices.Delete(slices.Clone(t.names), i, i+1), slices.Delete(slices.Clone(t.apps), i, i+1))
}

// MarshalJSON implements json.Marshaler.
func (t Apps) MarshalJSON() ([]byte, error) {
	byName := make(map[string]*App, len(t.names))
	for i, name := range t.names {
		byName[name] = t.apps[i]
	}
	return json.Marshal(byName)
}

// UnmarshalJSON implements json.Unmarshaler. It ignores unknown fields even if the caller's decoder disallows them.
func (t *Apps) UnmarshalJSON(text []byte) error {
	var byName map[string]App
	if err := json.Unmarshal(text, &byName); err != nil {
		return err
	}
	*t = NewApps(byName)
	return nil
}

// NamesOf returns the names of apps, in their order.
func NamesOf(apps []App) []string {
	names := make([]string, len(apps))
	for i, app := range apps {
		names[i] = app.Name
	}
	return names
}
