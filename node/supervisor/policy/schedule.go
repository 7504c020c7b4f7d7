package policy

import (
	"maps"
	"time"

	"meshnode/node/cron"
)

// DueTime is when a pattern comes next; zero for never.
type DueTime struct {
	Pattern string    `json:"text"`
	Next    time.Time `json:"next"`
}

// Schedule follows the cron patterns of all apps.
type Schedule struct {
	Due  map[string]DueTime // by app
	last time.Time
}

// Check returns the apps whose time has come.
func (s *Schedule) Check(patterns map[string]string, now time.Time) (apps []string) {
	isSetBack := now.Before(s.last) // what was next may then be years away
	s.last = now.Round(0)
	maps.DeleteFunc(s.Due, func(app string, d DueTime) bool { return patterns[app] != d.Pattern })
	for app, pattern := range patterns {
		d, isKnown := s.Due[app]
		isDue := !d.Next.IsZero() && !now.Before(d.Next)
		if isDue {
			apps = append(apps, app)
		}
		if isDue || isSetBack || !isKnown {
			s.Due[app] = DueTime{pattern, cron.FindNext(pattern, now)}
		}
	}
	return apps
}
