package spec

import (
	"fmt"
	"slices"
	"strings"
)

// Spread is how far an app is scaled.
type Spread string

// Values of Spread.
const (
	EveryCore Spread = "every-core"
	Affinity  Spread = "affinity"   // every core, and each client stays with one worker
	OneServer Spread = "one-server" // every core there; only an operator chooses it
	OneWorker Spread = "one-worker"
)

// Clue is a sign of state that an app's workers do not share.
type Clue struct {
	Kind   string
	Source string // such as a package or a file
	IsSeen bool   // it comes from a running worker
}

// Scaling is the part of Saved that says how far an app can scale.
type Scaling struct {
	Chosen Spread // empty if meshnode neither holds the app back nor has yet to decide
	Clues  []Clue
	// Observing is true until the leader has looked at a running worker. Meanwhile, that is the app's only worker.
	Observing bool
	// Former names the release and the server, like "7@web-1", of the only worker at the time when the app got a sticky cookie.
	Former string
}

// WithScaling returns the app with s as its record.
func (a App) WithScaling(s Scaling) App {
	a.Scaling = s
	return a
}

// IsObserved reports whether the leader has yet to look at a running worker.
func (a App) IsObserved() bool { return a.Scaling.Observing }

// WithObserving returns the app with Scaling.Observing set or cleared.
func (a App) WithObserving(on bool) App {
	s := a.Scaling
	s.Observing = on
	if !on && s.Chosen == EveryCore { // once final, it is simply the default
		s.Chosen = ""
	}
	return a.WithScaling(s)
}

// StartsAlone reports whether an app for every server has only its first worker so far. Placed names that worker's server.
func (a App) StartsAlone() bool { return a.Placement.Total == 0 && a.IsObserved() }

// IsLimited reports whether the app has one worker because meshnode has chosen so.
func (a App) IsLimited() bool {
	return a.Placement.IsSingle() && a.Scaling.Chosen == OneWorker && !slices.Contains(a.Overrides, TotalOverride)
}

// WithFormerServer records where the sessions are, if the change from old gives a running single worker a sticky cookie.
func (a App) WithFormerServer(old App) App {
	s := a.Scaling
	before := s.Former
	s.Former = ""
	switch {
	case a.Web.Sticky != StickyCookie || !a.SameProcess(old) || old.Stopped:
	case old.Web.Sticky == StickyCookie:
		s.Former = old.Scaling.Former
	case old.Placement.IsSingle():
		for node := range old.Placed {
			s.Former = fmt.Sprint(old.Release, "@", node)
		}
	}
	if s.Former == before {
		return a
	}
	return a.WithScaling(s)
}

// FormerServer returns the server whose first worker has the sessions from before the sticky cookie, or "".
func (a App) FormerServer() string {
	node, isCurrent := strings.CutPrefix(a.Scaling.Former, fmt.Sprint(a.Release, "@"))
	if !isCurrent {
		return ""
	}
	return node
}
