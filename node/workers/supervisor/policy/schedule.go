package policy

import (
	"maps"
	"time"

	"meshnode/node/portable/cron"
)

// DueTime holds the next time at which a cron pattern fires; a zero Next means never.
type DueTime struct {
	Pattern string    `json:"text"`
	Next    time.Time `json:"next"`
}

// Schedule tracks the cron patterns of all apps.
type Schedule struct {
	Due       map[string]DueTime // by app
	lastCheck time.Time
}

// Check returns the apps that are due, and computes their next due times.
func (s *Schedule) Check(patterns map[string]string, now time.Time) (apps []string) {
	clockWentBack := now.Before(s.lastCheck) // the stored due times may then be years away
	s.lastCheck = now.Round(0)
	maps.DeleteFunc(s.Due, func(app string, d DueTime) bool { return patterns[app] != d.Pattern })
	for app, pattern := range patterns {
		d, isKnown := s.Due[app]
		isDue := !d.Next.IsZero() && !now.Before(d.Next)
		if isDue {
			apps = append(apps, app)
		}
		if isDue || clockWentBack || !isKnown {
			s.Due[app] = DueTime{pattern, cron.FindNext(pattern, now)}
		}
	}
	return apps
}
