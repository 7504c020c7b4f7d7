package cron

import (
	"time"
	_ "time/tzdata" // a small server image has no zones

	cron "github.com/netresearch/go-cron"
)

const everyHour = 1<<24 - 1

// FindNext returns when a pattern comes next; zero for never, and for one that cannot be read. A pattern that names hours comes once for
// each when the clocks change. The library's own Next gives a repeated hour twice, so it gets a clock that never changes.
func FindNext(pattern string, after time.Time) time.Time {
	parsed, err := Parse(pattern)
	if err != nil {
		return time.Time{}
	}
	fields, hasFields := parsed.(*cron.SpecSchedule)
	if !hasFields {
		return parsed.Next(after)
	}
	steady, zone := *fields, fields.Location
	if zone == time.Local {
		zone = after.Location()
	}
	for from := after; ; { // once for each period with one offset
		local := from.Add(time.Second).In(zone)
		start, end := local.ZoneBounds()
		_, offset := local.Zone()
		steady.Location = time.FixedZone("", offset)
		if _, former := start.Add(-time.Second).Zone(); !start.IsZero() && fields.Hour&everyHour != everyHour {
			// What the clock has shown before its change is over, and what it has jumped over is due at the change.
			shown := start.Add(time.Duration(former-offset-1) * time.Second)
			if from.Before(start) || from.Before(shown) {
				from = shown
			}
		}
		switch next := steady.Next(from); {
		case !next.IsZero() && next.Before(start):
			return start.In(after.Location())
		case next.IsZero() || !end.After(local) || next.Before(end):
			return next.In(after.Location())
		}
		from = end.Add(-time.Second)
	}
}
