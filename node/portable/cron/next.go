package cron

import (
	"time"
	_ "time/tzdata" // a small server image has no zones

	cron "github.com/netresearch/go-cron"
)

const allHoursMask = 1<<24 - 1

// FindNext returns the next time that pattern is due, or the zero time if it never is or is invalid. Across a daylight saving change, a
// pattern with specific hours fires once for each. The library's Next fires twice in a repeated hour, so it is given fixed-offset zones.
func FindNext(pattern string, after time.Time) time.Time {
	parsed, err := Parse(pattern)
	if err != nil {
		return time.Time{}
	}
	fields, hasFields := parsed.(*cron.SpecSchedule)
	if !hasFields {
		return parsed.Next(after)
	}
	fixed, zone := *fields, fields.Location
	if zone == time.Local {
		zone = after.Location()
	}
	for from := after; ; { // one iteration per period with a constant UTC offset
		local := from.Add(time.Second).In(zone)
		start, end := local.ZoneBounds()
		_, offset := local.Zone()
		fixed.Location = time.FixedZone("", offset)
		if _, prevOffset := start.Add(-time.Second).Zone(); !start.IsZero() && fields.Hour&allHoursMask != allHoursMask {
			// Resume at the last wall-clock time before the change: repeated times fire only once, and skipped ones fire at the change.
			resume := start.Add(time.Duration(prevOffset-offset-1) * time.Second)
			if from.Before(start) || from.Before(resume) {
				from = resume
			}
		}
		switch next := fixed.Next(from); {
		case !next.IsZero() && next.Before(start):
			return start.In(after.Location())
		case next.IsZero() || !end.After(local) || next.Before(end):
			return next.In(after.Location())
		}
		from = end.Add(-time.Second)
	}
}
