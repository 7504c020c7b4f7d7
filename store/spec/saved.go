package spec

import (
	"slices"
	"strings"
)

// Saved is what an app remembers of earlier commands. It is stored as the list Process.Typed, which every released version carries along.
type Saved struct {
	Flags     []string // given beside an app file, like "user=www-data"; also entries of later versions
	Shared    []string // of -shared
	Build     string   // of -build
	Overrides []string // keys of the settings that take precedence over the app file
	// Defaults are the keys of the settings that meshnode has chosen. It is nil for an app that has no such record.
	Defaults   []string
	Stage      string
	ReplacedBy string // the app that a deploy has put in this one's place
	Scaling    Scaling
	Original   string   // the project that a stage copies
	SharedEnv  []string // the variables that a stage may have in common with production
	File       string   // what has listed the app at its last deploy: an app file or Procfile with its origin; NoFile for neither
	IsRemoved  bool     // a deploy has stopped the app, because File no longer lists it
}

// Saved decodes Process.Typed.
func (a App) Saved() (s Saved) {
	for _, entry := range a.Process.Typed {
		name, value, _ := strings.Cut(entry, "=")
		switch name {
		case "shared":
			s.Shared = append(s.Shared, value)
		case "build":
			s.Build = value
		case "override":
			s.Overrides = append(s.Overrides, value)
		case "defaults":
			s.Defaults = append([]string{}, strings.Fields(value)...)
		case "stage":
			s.Stage = value
		case "replaced-by":
			s.ReplacedBy = value
		case "original":
			s.Original = value
		case "shared-env":
			s.SharedEnv = append(s.SharedEnv, value)
		case "file":
			s.File = value
		case "removed":
			s.IsRemoved = true
		case "chosen", "clue", "seen", "former", "observing":
			s.Scaling.decode(name, value)
		default:
			s.Flags = append(s.Flags, entry)
		}
	}
	return s
}

// WithSaved returns the app with s as its Process.Typed.
func (a App) WithSaved(s Saved) App {
	a.Process.Typed = append(slices.Clone(s.Flags), s.Scaling.encode()...)
	add := func(name string, values ...string) {
		for _, value := range values {
			if value != "" {
				a.Process.Typed = append(a.Process.Typed, name+"="+value)
			}
		}
	}
	add("stage", s.Stage)
	add("override", s.Overrides...)
	add("shared", s.Shared...)
	add("build", s.Build)
	add("replaced-by", s.ReplacedBy)
	add("original", s.Original)
	add("shared-env", s.SharedEnv...)
	add("file", s.File)
	if s.IsRemoved {
		add("removed", "true")
	}
	if s.Defaults != nil {
		a.Process.Typed = append(a.Process.Typed, "defaults="+strings.Join(s.Defaults, " "))
	}
	return a
}

// WithSuccessor records which app has replaced this one. An empty name removes the record.
func (a App) WithSuccessor(name string) App {
	saved := a.Saved()
	saved.ReplacedBy = name
	return a.WithSaved(saved)
}

// HasLeftItsFile reports whether a deploy has stopped the app, because its app file no longer lists it.
func (a App) HasLeftItsFile() bool { return a.Stopped && a.Saved().IsRemoved }
