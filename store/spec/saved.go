package spec

import (
	"maps"
	"slices"
)

// Saved is what an app remembers of earlier commands, and what meshnode has decided for it. No running process depends on it.
type Saved struct {
	// Flags were given beside an app file, by name, like "user". Later commands reuse them.
	Flags map[string]string
	// SharedByFlag and BuildByFlag are the values of -shared and -build that were given beside an app file.
	SharedByFlag []string
	BuildByFlag  string
	// Overrides are the keys of the settings that take precedence over the app file.
	Overrides []string
	// Defaults are the keys of the settings that meshnode has chosen. It is nil for an app that has no such record.
	Defaults []string
	// PM2Digests has a digest of each setting that PM2's command made at the last deploy. A viewer may not read the values.
	PM2Digests map[string]string

	// ListedIn is what has listed the app at its last deploy: an app file or Procfile with its origin; NoFile for neither.
	ListedIn string
	// IsRemoved is true if the app is stopped until a deploy lists it: it has left that file, a rollback has gone back to before it,
	// or a restore has lacked its files.
	IsRemoved bool
	// ReplacedBy is the app that a deploy has put in this one's place.
	ReplacedBy string

	// Stage is the stage to which the app was deployed, and Original the project that the stage copies.
	Stage    string
	Original string
	// SharedEnv are the variables that the stage may have in common with production.
	SharedEnv []string
	// HasSchedules is true if the operator has asked for the schedules of the stage's jobs.
	HasSchedules bool
	// PreviewID is the ID of the preview to which the app belongs.
	PreviewID string

	Scaling    Scaling
	Protection Protection
	Marks      Marks
}

// Marks describe one change of an app. They are no settings.
type Marks struct {
	// IsDeploy is true if the last change was a deploy of the app's folder, and not only one of settings.
	IsDeploy bool
	// Untried is the release that skips the trial of its front page.
	Untried uint64
	// Run is the release at which a job runs at once.
	Run uint64
}

// IsEmpty reports whether the app remembers nothing.
func (s Saved) IsEmpty() bool { return len(s.encode()) == 0 }

// Clone returns a deep copy.
func (s Saved) Clone() Saved {
	s.Flags = maps.Clone(s.Flags)
	s.SharedByFlag = slices.Clone(s.SharedByFlag)
	s.Overrides = slices.Clone(s.Overrides)
	s.Defaults = slices.Clone(s.Defaults)
	s.PM2Digests = maps.Clone(s.PM2Digests)
	s.SharedEnv = slices.Clone(s.SharedEnv)
	s.Scaling.Clues = slices.Clone(s.Scaling.Clues)
	s.Protection.NewHosts = slices.Clone(s.Protection.NewHosts)
	return s
}

// WithSaved returns the app with s in place of all that it remembers.
func (a App) WithSaved(s Saved) App {
	a.Saved = s
	a.Process.AsRead = nil
	a.Brought, a.Prefers = nil, nil
	return a
}

// WithSuccessor records which app has replaced this one. An empty name removes the record.
func (a App) WithSuccessor(name string) App {
	a.ReplacedBy = name
	return a
}

// HasLeftItsFile reports whether a deploy has stopped the app, because its app file no longer lists it.
func (a App) HasLeftItsFile() bool { return a.Stopped && a.IsRemoved }

// StaysStopped reports whether a deploy leaves the app stopped. In doubt an operator has stopped it; of a step, that ends only one run.
func (a App) StaysStopped() bool {
	isStep := a.LooksLikeStep() && !a.Step.IsZero()
	return a.Stopped &&
		!a.IsRemoved &&
		a.ReplacedBy == "" &&
		!isStep
}
